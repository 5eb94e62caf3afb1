package guard

import (
	"bytes"
	"context"
	"fmt"
	"time"

	"github.com/google/nftables"
	mdnetlink "github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// getElement fetches one set element by its key (NFT_MSG_GETSETELEM in linux/netfilter/nf_tables.h),
// which the nftables library cannot do. The reply is empty if the element does not exist.
func (g Guard) getElement(ctx context.Context, conn *mdnetlink.Conn, set string, key []byte) ([]mdnetlink.Message, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	// The timeout applies to each request, because a caller may send very many.
	if err := conn.SetDeadline(time.Now().Add(g.Timeout)); err != nil {
		return nil, fmt.Errorf("setting the nftables timeout: %w", err)
	}
	attributes := mdnetlink.NewAttributeEncoder()
	attributes.String(unix.NFTA_SET_ELEM_LIST_TABLE, TableName)
	attributes.String(unix.NFTA_SET_ELEM_LIST_SET, set)
	attributes.Nested(unix.NFTA_SET_ELEM_LIST_ELEMENTS, func(list *mdnetlink.AttributeEncoder) error {
		list.Nested(unix.NFTA_LIST_ELEM, func(element *mdnetlink.AttributeEncoder) error {
			element.Nested(unix.NFTA_SET_ELEM_KEY, func(data *mdnetlink.AttributeEncoder) error {
				data.Bytes(unix.NFTA_DATA_VALUE, key)
				return nil
			})
			return nil
		})
		return nil
	})
	data, err := attributes.Encode()
	if err != nil {
		return nil, err
	}
	reply, err := conn.Execute(mdnetlink.Message{
		Header: mdnetlink.Header{Type: unix.NFNL_SUBSYS_NFTABLES<<8 | unix.NFT_MSG_GETSETELEM, Flags: mdnetlink.Request},
		// struct nfgenmsg: family, version, resource ID.
		Data: append([]byte{unix.NFPROTO_INET, unix.NFNETLINK_V0, 0, 0}, data...),
	})
	if isNotFound(err) {
		return nil, nil
	}
	return reply, err
}

// getEntry is getElement for an entry. An interval set returns any range that contains the key, so
// the bounds are compared.
func (g Guard) getEntry(ctx context.Context, conn *mdnetlink.Conn, set entrySet, k netstate.GuardKey) ([]mdnetlink.Message, error) {
	want := elementOf(k)
	reply, err := g.getElement(ctx, conn, set.name(), want.Key)
	if k.EndPort == 0 || bytes.Equal(elementField(reply, unix.NFTA_SET_ELEM_KEY, unix.NFTA_DATA_VALUE), want.Key) &&
		bytes.Equal(elementField(reply, nftables.NFTA_SET_ELEM_KEY_END, unix.NFTA_DATA_VALUE), want.KeyEnd) {
		return reply, err
	}
	return nil, err
}

// elementField returns a nested attribute of the element in a reply, or nil.
func elementField(reply []mdnetlink.Message, field, kind uint16) []byte {
	const headerLen = 4 // struct nfgenmsg
	if len(reply) == 0 || len(reply[0].Data) < headerLen {
		return nil
	}
	data := reply[0].Data[headerLen:]
	for _, next := range []uint16{unix.NFTA_SET_ELEM_LIST_ELEMENTS, unix.NFTA_LIST_ELEM, field, kind} {
		data = nft.Attribute(data, next)
	}
	return data
}

// isNotFound reports whether a request failed because its object does not exist. A kernel without
// nf_tables returns EINVAL (nfnetlink.c).
func isNotFound(err error) bool { return nft.IsUnsupported(err) || nft.IsErrno(err, unix.EINVAL) }
