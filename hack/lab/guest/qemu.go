package guest

import (
	"fmt"
	"os"
	"strconv"
	"strings"

	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
)

// Accelerator is a QEMU accelerator.
type Accelerator string

// Accelerators. ChooseAccelerator must resolve Auto before a guest boots.
const (
	Auto      Accelerator = "auto"
	KVM       Accelerator = "kvm"
	Emulation Accelerator = "tcg"
)

// ParseAccelerator returns the accelerator with this name.
func ParseAccelerator(name string) (Accelerator, error) {
	switch a := Accelerator(name); a {
	case Auto, KVM, Emulation:
		return a, nil
	}
	return "", fmt.Errorf("unknown accelerator %q: use %s, %s or %s", name, Auto, KVM, Emulation)
}

// Config describes a virtual machine.
type Config struct {
	Kernel machine.Kernel
	// Initrd is an initramfs with a program /init.
	Initrd      string
	Accelerator Accelerator
	// CPUs is the number of CPUs, or 0 for the accelerator's default. Under emulation several are
	// slower than one: every change of a memory mapping stops all of them, and Go programs make
	// many.
	CPUs      int
	MemoryMiB int
	// CountInstructions makes the guest's clock advance by one nanosecond per instruction, whatever
	// the host's load. It requires Emulation.
	CountInstructions bool
	// SkipIdleTime, with CountInstructions, advances the clock to the next timer instead of waiting for it.
	SkipIdleTime bool
	// Parameters is appended to the kernel command line.
	Parameters string
	// Console is the file that receives the output of the kernel and /init.
	Console string
	// Disks are images that the guest finds as /dev/pmem0 and so on, or on arm64 as /dev/vda.
	Disks []Disk
	NICs  []NIC
	// Ports are virtio-serial ports; the guest finds them by name.
	Ports []Port
	// Control is the path of the QMP socket for SetLink, or "" for none.
	Control string
}

// Disk is a file that a guest maps as persistent memory. Reads come directly from the host's page
// cache, which guests share, so no I/O request waits for a busy host. Writes are private and are
// discarded.
type Disk struct {
	Path string
	// Size is the file's size, a multiple of DiskUnit.
	Size int64
}

// DiskUnit is the required alignment of a Disk's size.
const DiskUnit = 2 << 20

// OpenDisk returns the Disk for a file.
func OpenDisk(file string) (Disk, error) {
	info, err := os.Stat(file)
	if err != nil {
		return Disk{}, fmt.Errorf("opening a guest's disk: %w", err)
	}
	if info.Size()%DiskUnit != 0 {
		return Disk{}, fmt.Errorf("%s has %d bytes, want a multiple of %d", file, info.Size(), DiskUnit)
	}
	return Disk{Path: file, Size: info.Size()}, nil
}

// NIC is a network interface backed by a tap device in QEMU's network namespace.
type NIC struct {
	Tap string
	MAC string
}

// Port is a virtio-serial port between the host and the guest.
type Port struct {
	// Name is the port's name in the guest, see pid1.OpenPort.
	Name string
	// Backend is a QEMU character device, such as "file,path=/x" or
	// "socket,path=/run/x,server=on,wait=off".
	Backend string
}

// Packages returns the Debian packages that are needed to boot a guest.
func Packages() []machine.Need {
	return []machine.Need{
		machine.GuestArchitecture().Emulator(),
		{File: "/bin/busybox", Package: "busybox-static"},
	}
}

// emulatedCPU omits features that are slow to emulate. With ERMS and FSRM the kernel clears and
// copies memory with string instructions, which QEMU emulates byte by byte: clearing a page takes
// five times as long, and starting a program twice as long. LA57 adds a level to each page table
// walk. With AES, Go uses it to hash map keys, which makes maps twice as slow.
func (c Config) emulatedCPU() string {
	if c.Kernel.Architecture == machine.ARM64 {
		return "cortex-a72" // That of a Raspberry Pi 4. Later ones authenticate pointers, which is slow too.
	}
	features := "+rdrand,+popcnt"
	// These speed up TLS, but Linux 6.12 and later do not boot with them on QEMU 7.2.
	if strings.HasPrefix(c.Kernel.Release, "6.1.") {
		features += ",+bmi1,+bmi2,+adx"
	} else {
		// Their slab allocator uses CMPXCHG16B, after which QEMU 7.2 can leave garbage in EFLAGS. The guest then panics.
		features += ",-cx16"
	}
	return "qemu64," + features + ",model-id=QEMU TCG CPU"
}

// Arguments returns the arguments for the emulator of the kernel's architecture.
func (c Config) Arguments() []string {
	args := []string{
		"-nodefaults", "-no-user-config", "-display", "none", "-monitor", "none", "-no-reboot",
		"-smp", strconv.Itoa(c.cpus()),
		"-serial", "file:" + c.Console,
		"-kernel", c.Kernel.Image, "-initrd", c.Initrd,
		"-append", c.kernelParameters(),
		"-device", "virtio-rng-pci",
	}
	switch {
	case c.Accelerator == KVM:
		args = append(args, "-accel", "kvm", "-cpu", "host")
	case c.CountInstructions:
		icount := "shift=0"
		if c.SkipIdleTime {
			icount += ",sleep=off"
		}
		args = append(args, "-accel", "tcg,thread=single", "-icount", icount, "-cpu", c.emulatedCPU())
	default:
		args = append(args, "-accel", "tcg,thread=multi", "-cpu", c.emulatedCPU())
	}
	args = append(args, c.board()...)
	for i, nic := range c.NICs {
		args = append(args,
			"-netdev", fmt.Sprintf("tap,id=%s,ifname=%s,script=no,downscript=no", nicName(i), nic.Tap),
			"-device", fmt.Sprintf("virtio-net-pci,netdev=%s,mac=%s,romfile=", nicName(i), nic.MAC))
	}
	if c.Control != "" {
		args = append(args, "-qmp", "unix:"+c.Control+",server=on,wait=off")
	}
	if len(c.Ports) > 0 {
		args = append(args, "-device", "virtio-serial-pci")
	}
	for i, port := range c.Ports {
		args = append(args,
			"-chardev", withID(port.Backend, fmt.Sprintf("port%d", i)),
			"-device", fmt.Sprintf("virtserialport,chardev=port%d,name=%s", i, port.Name))
	}
	return args
}

// board returns the arguments for the machine type, its memory and its disks.
func (c Config) board() []string {
	// QEMU 7.2 has no virtio-pmem for arm64.
	if c.Kernel.Architecture == machine.ARM64 {
		args := []string{"-machine", "virt", "-m", strconv.Itoa(c.MemoryMiB)}
		for _, disk := range c.Disks {
			args = append(args, "-drive", "if=virtio,format=raw,readonly=on,file="+disk.Path)
		}
		return args
	}
	args := []string{"-m", c.memory()}
	for i, disk := range c.Disks {
		args = append(args,
			"-object", fmt.Sprintf("memory-backend-file,id=disk%d,share=off,mem-path=%s,size=%d", i, disk.Path, disk.Size),
			"-device", fmt.Sprintf("virtio-pmem-pci,memdev=disk%d", i))
	}
	return args
}

// memory returns the -m argument, with address space reserved for the disks.
func (c Config) memory() string {
	room := int64(c.MemoryMiB)
	for _, disk := range c.Disks {
		room += disk.Size>>20 + 1024 // Each disk is aligned to 1 GiB.
	}
	return fmt.Sprintf("%d,slots=%d,maxmem=%dM", c.MemoryMiB, len(c.Disks)+1, room+1024)
}

func (c Config) cpus() int {
	switch {
	case c.CPUs > 0:
		return c.CPUs
	case c.Accelerator == KVM:
		return 2
	}
	return 1
}

func (c Config) kernelParameters() string {
	// panic=-1 reboots on a panic, and -no-reboot turns that into an exit. Log level 5 includes the
	// stack traces of a lockup.
	parameters := "console=ttyS0 panic=-1 loglevel=5"
	if c.Kernel.Architecture == machine.ARM64 {
		parameters += " console=ttyAMA0 mitigations=off init_on_alloc=0 lsm="
	} else if c.Accelerator != KVM {
		// By default the kernel distrusts an emulated TSC and reads a slower emulated clock, and it
		// mitigates flaws that an emulated CPU does not have. On a busy host its timer check would
		// panic. init_on_alloc clears most memory twice.
		parameters += " tsc=reliable clocksource=tsc mitigations=off no_timer_check init_on_alloc=0 lsm="
	}
	return strings.TrimSpace(parameters + " " + c.Parameters)
}

// withID inserts the id after the backend type, which must come first.
func withID(backend, id string) string {
	for i, c := range backend {
		if c == ',' {
			return backend[:i] + ",id=" + id + backend[i:]
		}
	}
	return backend + ",id=" + id
}
