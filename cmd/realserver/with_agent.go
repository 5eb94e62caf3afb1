//go:build !noagent

package main

import "github.com/lvs-operator/lvs-operator/cmd/realserver/agent"

var runAgent = agent.Run
