package nft

import (
	"context"
	"errors"
	"fmt"
	"slices"

	mdnetlink "github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// WatchTable sends a value when a table of this name is deleted. Several deletions may make one
// value. The channel is closed when ctx ends or the kernel stops reporting.
func WatchTable(ctx context.Context, netns int, name string) (<-chan struct{}, error) {
	conn, err := mdnetlink.Dial(unix.NETLINK_NETFILTER, &mdnetlink.Config{NetNS: netns})
	if err != nil {
		return nil, fmt.Errorf("opening nftables: %w", err)
	}
	if err := conn.JoinGroup(unix.NFNLGRP_NFTABLES); err != nil {
		return nil, fmt.Errorf("watching the guard: %w", errors.Join(err, conn.Close()))
	}
	gone := make(chan struct{}, 1)
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	go func() {
		defer close(gone)
		defer func() {
			if stop() {
				_ = conn.Close()
			}
		}()
		for {
			messages, err := conn.Receive()
			if err != nil && !IsErrno(err, unix.ENOBUFS) {
				return
			}
			// With ENOBUFS messages were lost, and what they said is unknown.
			if err == nil && !anyDeletesTable(messages, name) {
				continue
			}
			select {
			case gone <- struct{}{}:
			default: // one is waiting to be received
			}
		}
	}()
	return gone, nil
}

func anyDeletesTable(messages []mdnetlink.Message, name string) bool {
	for _, m := range messages {
		if deletesTable(m, name) {
			return true
		}
	}
	return false
}

// deletesTable says whether a message is the deletion of a table of that name: a
// struct nfgenmsg, then attributes (linux/netfilter/nf_tables.h).
func deletesTable(m mdnetlink.Message, name string) bool {
	const (
		deletion     = unix.NFNL_SUBSYS_NFTABLES<<8 | unix.NFT_MSG_DELTABLE
		headerLength = 4
	)
	if m.Header.Type != deletion || len(m.Data) < headerLength ||
		!slices.Contains([]byte{unix.NFPROTO_INET, unix.NFPROTO_IPV4, unix.NFPROTO_IPV6}, m.Data[0]) {
		return false
	}
	attributes, err := mdnetlink.NewAttributeDecoder(m.Data[headerLength:])
	if err != nil {
		return false
	}
	for attributes.Next() {
		if attributes.Type() == unix.NFTA_TABLE_NAME && attributes.String() == name {
			return true
		}
	}
	return false
}
