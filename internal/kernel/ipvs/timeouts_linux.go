package ipvs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	libipvs "github.com/moby/ipvs"

	"github.com/lvs-operator/lvs-operator/internal/kernel/undo"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// timeout is an IPVS timeout and its name in the record.
type timeout struct {
	name  string
	field func(*libipvs.Config) *time.Duration
}

var timeouts = [...]timeout{
	{"tcp", func(c *libipvs.Config) *time.Duration { return &c.TimeoutTCP }},
	{"tcpfin", func(c *libipvs.Config) *time.Duration { return &c.TimeoutTCPFin }},
	{"udp", func(c *libipvs.Config) *time.Duration { return &c.TimeoutUDP }},
}

// Timeouts reads the connection timeouts.
func (t *Table) Timeouts(ctx context.Context) (netstate.Timeouts, error) {
	have, err := call(ctx, t.conn, func(h handle) (*libipvs.Config, error) { return h.GetConfig() })
	if err != nil {
		return netstate.Timeouts{}, fmt.Errorf("reading the IPVS timeouts: %w", err)
	}
	return netstate.Timeouts{TCP: have.TimeoutTCP, TCPFin: have.TimeoutTCPFin, UDP: have.TimeoutUDP}, nil
}

// SetTimeouts records and changes the connection timeouts. Zero fields are left as they are.
func (t *Table) SetTimeouts(ctx context.Context, want netstate.Timeouts) error {
	if want == (netstate.Timeouts{}) {
		return nil
	}
	have, err := call(ctx, t.conn, func(h handle) (*libipvs.Config, error) { return h.GetConfig() })
	if err != nil {
		return fmt.Errorf("reading the IPVS timeouts: %w", err)
	}
	desired := &libipvs.Config{TimeoutTCP: want.TCP, TimeoutTCPFin: want.TCPFin, TimeoutUDP: want.UDP}
	set := &libipvs.Config{} // zero fields are left as they are
	for _, each := range timeouts {
		found, ours := *each.field(have), *each.field(desired)
		if ours == 0 || ours == found {
			continue
		}
		if err := t.sysctls.Record.Add(undo.TimeoutPrefix+each.name, seconds(found), seconds(ours)); err != nil {
			return err
		}
		*each.field(set) = ours
	}
	return t.writeTimeouts(ctx, set)
}

func (t *Table) writeTimeouts(ctx context.Context, set *libipvs.Config) error {
	if *set == (libipvs.Config{}) {
		return nil
	}
	if err := t.conn.do(ctx, func(h handle) error { return h.SetConfig(set) }); err != nil {
		return fmt.Errorf("setting the IPVS timeouts: %w", err)
	}
	return nil
}

func seconds(d time.Duration) string { return strconv.FormatInt(int64(d/time.Second), 10) }

// RestoreTimeouts restores the timeouts that still have a value that SetTimeouts gave them.
func (t *Table) RestoreTimeouts(ctx context.Context) error {
	file, err := t.sysctls.Record.Read()
	if err != nil {
		return err
	}
	have, err := call(ctx, t.conn, func(h handle) (*libipvs.Config, error) { return h.GetConfig() })
	if errors.Is(err, ErrNoIPVS) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("reading the IPVS timeouts: %w", err)
	}
	set := &libipvs.Config{}
	for _, each := range timeouts {
		was := file.Settings[undo.TimeoutPrefix+each.name]
		found, err := strconv.ParseInt(was.Found, 10, 64)
		if err == nil && slices.Contains(was.Ours, seconds(*each.field(have))) {
			*each.field(set) = time.Duration(found) * time.Second
		}
	}
	return t.writeTimeouts(ctx, set)
}
