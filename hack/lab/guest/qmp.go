package guest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"time"
)

// qmpTimeout is far longer than QEMU needs to answer.
const qmpTimeout = 30 * time.Second

// SetLink sets the carrier of a guest's NIC. socket is Config.Control, and card is an index into
// Config.NICs. If the guest is not running, the error matches os.ErrNotExist.
func SetLink(ctx context.Context, socket string, card int, up bool) (err error) {
	if _, err := os.Stat(socket); err != nil {
		return fmt.Errorf("setting the link state: %w", err)
	}
	conn, err := (&net.Dialer{Timeout: qmpTimeout}).DialContext(ctx, "unix", socket)
	if err != nil {
		return fmt.Errorf("setting the link state: %w", err)
	}
	defer func() { err = errors.Join(err, conn.Close()) }()
	if err := conn.SetDeadline(time.Now().Add(qmpTimeout)); err != nil {
		return fmt.Errorf("setting the link state: %w", err)
	}
	q := qmp{json.NewDecoder(conn), json.NewEncoder(conn)}
	// QEMU sends a greeting, and requires capability negotiation before other commands.
	if err := q.read(&struct{}{}); err != nil {
		return fmt.Errorf("setting the link state: %w", err)
	}
	if err := q.execute("qmp_capabilities", nil); err != nil {
		return fmt.Errorf("setting the link state: %w", err)
	}
	if err := q.execute("set_link", map[string]any{"name": nicName(card), "up": up}); err != nil {
		return fmt.Errorf("setting the link state: %w", err)
	}
	return nil
}

func nicName(card int) string { return fmt.Sprintf("nic%d", card) }

// qmp is a QEMU Machine Protocol connection. Responses arrive in the order of the commands,
// interleaved with events.
type qmp struct {
	in  *json.Decoder
	out *json.Encoder
}

func (q qmp) read(to any) error { return q.in.Decode(to) }

func (q qmp) execute(command string, arguments map[string]any) error {
	message := map[string]any{"execute": command}
	if arguments != nil {
		message["arguments"] = arguments
	}
	if err := q.out.Encode(message); err != nil {
		return err
	}
	for {
		var answer struct {
			Return *json.RawMessage `json:"return"`
			Error  *struct {
				Description string `json:"desc"`
			} `json:"error"`
		}
		if err := q.read(&answer); err != nil {
			return err
		}
		switch {
		case answer.Error != nil:
			return fmt.Errorf("%s: %s", command, answer.Error.Description)
		case answer.Return != nil:
			return nil
		}
	}
}
