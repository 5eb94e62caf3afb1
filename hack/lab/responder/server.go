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
	// pageSize is that of a long answer.
	pageSize = 1 << 20
	// lastRequests is how long requests that are under way may take in the end.
	lastRequests = 5 * time.Second
)

// server answers its name to whoever asks, and the client's address or a long page to who asks
// for that.
type server struct {
	body     []byte
	listener net.Listener
	packets  datagrams
}

func listen(ctx context.Context, name, tcp, udp string) (*server, error) {
	// Keep-alives and Multipath TCP cost an emulated node time for each connection.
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

// serve answers until over ends. Once leaving has ended it says that it isn't
// ready, and answers all the same: new connections come until everyone who
// sends them knows.
func (s *server) serve(leaving, over context.Context) error {
	web := &http.Server{ReadHeaderTimeout: time.Minute, Handler: s.handler(leaving)}
	failed := make(chan error, 3)
	go func() { failed <- web.Serve(s.listener) }()
	go func() { failed <- s.packets.v4.answer(s.body) }()
	go func() { failed <- s.packets.v6.answer(s.body) }()
	var err error
	select {
	case err = <-failed:
	case <-over.Done():
		limited, cancel := context.WithTimeout(context.Background(), lastRequests)
		defer cancel()
		err = web.Shutdown(limited)
	}
	return errors.Join(err, web.Close(), s.packets.v4.conn.Close(), s.packets.v6.conn.Close())
}

func (s *server) handler(leaving context.Context) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc(readyPath, func(w http.ResponseWriter, _ *http.Request) {
		if leaving.Err() != nil {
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
