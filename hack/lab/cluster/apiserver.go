package cluster

import (
	"context"
	"fmt"
)

// apiServer is the name of the API server's process.
const apiServer = "kube-apiserver"

// StopAPI kills the API server. etcd keeps its data.
func (l *Lab) StopAPI(ctx context.Context) error {
	return l.withLock(ctx, func() error { return l.stopProgram(ctx, apiServer) })
}

// StartAPI starts the API server unless it is running. It accepts requests a few seconds later.
func (l *Lab) StartAPI(ctx context.Context) error {
	return l.withLock(ctx, func() error {
		if _, running := l.recorded(apiServer); running {
			return nil
		}
		files, err := l.readGuestFiles()
		if err != nil {
			return fmt.Errorf("starting the API server: %w", err)
		}
		for _, p := range l.apiPrograms(files.Kube) {
			if p.name == apiServer {
				return l.launch(p)
			}
		}
		return fmt.Errorf("%s is not part of the control plane", apiServer)
	})
}
