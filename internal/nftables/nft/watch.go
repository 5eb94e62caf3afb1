package nft

import (
	"context"
	"errors"
	"fmt"
	"slices"

	mdnetlink "github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

// WatchTable signals when a table of this name is deleted, as by `nft flush ruleset`. Signals are
// coalesced. The channel is closed when ctx ends or the socket fails.
//
// It does not use the library's monitor, which decodes every rule and element of every table.
func (n Namespace) WatchTable(ctx context.Context, name string) (<-chan struct{}, error) {
	conn, err := n.Dial()
	if err != nil {
		return nil, err
	}
	if err := conn.JoinGroup(unix.NFNLGRP_NFTABLES); err != nil {
		return nil, fmt.Errorf("watching table %s: %w", name, errors.Join(err, conn.Close()))
	}
	deleted := wakeup.NewSignal()
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	go func() {
		defer close(deleted)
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
			// ENOBUFS means that events were lost, which may have included a deletion.
			if err != nil || slices.ContainsFunc(messages, func(m mdnetlink.Message) bool { return deletesTable(m, name) }) {
				deleted.Notify()
			}
		}
	}()
	return deleted, nil
}

// deletesTable reports whether an event is the deletion of the named table. The event consists of a
// struct nfgenmsg and attributes (linux/netfilter/nf_tables.h).
func deletesTable(m mdnetlink.Message, name string) bool {
	const headerLen = 4
	return m.Header.Type == unix.NFNL_SUBSYS_NFTABLES<<8|unix.NFT_MSG_DELTABLE && len(m.Data) >= headerLen &&
		slices.Contains([]byte{unix.NFPROTO_INET, unix.NFPROTO_IPV4, unix.NFPROTO_IPV6}, m.Data[0]) &&
		unix.ByteSliceToString(Attribute(m.Data[headerLen:], unix.NFTA_TABLE_NAME)) == name
}
