package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"
)

const (
	readyPath  = "/readyz"
	clientPath = "/client"
	pagePath   = "/page"
	// pageSize is the size of the response at pagePath.
	pageSize = 1 << 20
	// shutdownTimeout bounds the requests that are in flight at shutdown.
	shutdownTimeout = 5 * time.Second
)

// server answers with its name, except at readyPath, clientPath and pagePath.
type server struct {
	body     []byte
	listener net.Listener
	packets  datagrams
}

func listen(ctx context.Context, name, tcp, udp string) (*server, error) {
	// Keep-alives and Multipath TCP cost emulated CPU time for each connection.
	config := net.ListenConfig{KeepAlive: -1}
	config.SetMultipathTCP(false)
	listener, err := config.Listen(ctx, "tcp", tcp)
	if err != nil {
		return nil, fmt.Errorf("listening for HTTP: %w", err)
	}
	packets, err := listenDatagrams(ctx, udp)
	if err != nil {
		return nil, errors.Join(err, listener.Close())
	}
	return &server{body: []byte(name + "\n"), listener: listener, packets: packets}, nil
}

// serve answers until stopped is canceled. Once terminating is canceled it reports that it is not
// ready but keeps answering, because connections arrive until every director has noticed.
func (s *server) serve(terminating, stopped context.Context) error {
	web := &http.Server{ReadHeaderTimeout: time.Minute, Handler: s.handler(terminating)}
	failed := make(chan error, 3)
	go func() { failed <- web.Serve(s.listener) }()
	go func() { failed <- s.packets.v4.answer(s.body) }()
	if s.packets.v6 != nil {
		go func() { failed <- s.packets.v6.answer(s.body) }()
	}
	var err error
	select {
	case err = <-failed:
	case <-stopped.Done():
		limited, cancel := context.WithTimeout(context.Background(), shutdownTimeout)
		defer cancel()
		err = web.Shutdown(limited)
	}
	return errors.Join(err, web.Close(), s.packets.close())
}

func (s *server) handler(terminating context.Context) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc(readyPath, func(w http.ResponseWriter, _ *http.Request) {
		if terminating.Err() != nil {
			http.Error(w, "leaving", http.StatusServiceUnavailable)
			return
		}
		_, _ = w.Write([]byte("ready\n"))
	})
	mux.HandleFunc(clientPath, func(w http.ResponseWriter, r *http.Request) {
		host, _, err := net.SplitHostPort(r.RemoteAddr)
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		w.Header().Set("Content-Type", "text/plain")
		_, _ = fmt.Fprintln(w, host)
	})
	mux.HandleFunc(pagePath, func(w http.ResponseWriter, r *http.Request) {
		if _, err := io.Copy(io.Discard, r.Body); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		w.Header().Set("Content-Type", "text/plain")
		_, _ = w.Write(bytes.Repeat([]byte("."), pageSize))
	})
	mux.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/plain")
		_, _ = w.Write(s.body)
	})
	return mux
}
