//go:build !noagent

package app

import "github.com/lvs-operator/lvs-operator/cmd/realserver/agent"

var runAgent = agent.Run
