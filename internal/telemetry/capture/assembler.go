package capture

import "golang.org/x/net/bpf"

// networkHeader makes an offset relative to the network header, whatever the link type (SKF_NET_OFF in linux/filter.h).
const networkHeader = 0xfff00000

// assembler builds a classic BPF program with labels. A jump leads to the next label of its name, which must
// follow within 255 instructions.
type assembler struct {
	program []bpf.Instruction
	// pending has the positions of the jumps to each label that is not placed yet.
	pending map[string][]int
}

func (a *assembler) add(instructions ...bpf.Instruction) {
	a.program = append(a.program, instructions...)
}

// load reads a field of the header at which the register X points.
func (a *assembler) load(offset, size int) {
	a.add(bpf.LoadIndirect{Off: networkHeader + uint32(offset), Size: size})
}

// advance adds the register A to X.
func (a *assembler) advance() { a.add(bpf.ALUOpX{Op: bpf.ALUOpAdd}, bpf.TAX{}) }

func (a *assembler) jumpIf(test bpf.JumpTest, value uint32, label string) {
	if a.pending == nil {
		a.pending = map[string][]int{}
	}
	a.pending[label] = append(a.pending[label], len(a.program))
	a.add(bpf.JumpIf{Cond: test, Val: value})
}

func (a *assembler) jump(label string) { a.jumpIf(bpf.JumpGreaterOrEqual, 0, label) }

// returnIf ends the program without a label, so it has no limit on the distance. A length of 0 drops the packet.
func (a *assembler) returnIf(test bpf.JumpTest, value, length uint32) {
	a.add(bpf.JumpIf{Cond: test, Val: value, SkipFalse: 1}, bpf.RetConstant{Val: length})
}

func (a *assembler) dropIf(test bpf.JumpTest, value uint32) { a.returnIf(test, value, 0) }

func (a *assembler) label(name string) {
	for _, position := range a.pending[name] {
		jump := a.program[position].(bpf.JumpIf)
		jump.SkipTrue = uint8(len(a.program) - position - 1)
		a.program[position] = jump
	}
	delete(a.pending, name)
}

// finish places the labels "accept" and "drop".
func (a *assembler) finish() []bpf.Instruction {
	a.label("drop")
	a.add(bpf.RetConstant{Val: 0})
	a.label("accept")
	a.add(bpf.RetConstant{Val: snapLen})
	return a.program
}
