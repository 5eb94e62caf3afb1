package director

import (
	"github.com/lvs-operator/lvs-operator/internal/conditions"
	"github.com/lvs-operator/lvs-operator/internal/director/handoff"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/programmer"
)

// These accessors expose details that the status summarizes. They need a pool.

func (d *Director) waiting() Waiting { return d.current().candidacy.result().waiting }

func (d *Director) rejected() []programmer.Failure { return d.current().candidacy.result().rejected }

func (d *Director) syncStatus() handoff.SyncStatus { return d.current().connSync.Status() }

func (d *Director) view() *state.View { return d.current().env.View() }

func (d *Director) kernelAnswers() bool { return d.Status().Answering == conditions.AnsweringAlone }
