package nft

import (
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// Field is a range of bytes in a packet's headers.
type Field struct{ payload expr.Payload }

// LinkField returns a field of the Ethernet header.
func LinkField(offset, length uint32) Field {
	return Field{expr.Payload{Base: expr.PayloadBaseLLHeader, Offset: offset, Len: length}}
}

// NetworkField returns a field of a network header that has no checksum.
func NetworkField(offset, length uint32) Field {
	return Field{expr.Payload{Base: expr.PayloadBaseNetworkHeader, Offset: offset, Len: length}}
}

// ICMPField returns a field of an ICMP message. Writes update the checksum, so both numbers must be even.
func ICMPField(offset, length uint32) Field {
	return Field{expr.Payload{Base: expr.PayloadBaseTransportHeader, Offset: offset, Len: length, CsumType: expr.CsumTypeInet, CsumOffset: 2}}
}

// WithoutChecksum makes writes leave the checksum as it is.
func (f Field) WithoutChecksum() Field {
	f.payload.CsumType = expr.CsumTypeNone
	return f
}

// Word returns the four bytes of the field that have an index.
func (f Field) Word(index uint32) Field {
	f.payload.Offset += 4 * index
	f.payload.Len = 4
	return f
}

// Load loads the field.
func (f Field) Load() []expr.Any { return LoadPayload(f.payload.Base, f.payload.Offset, f.payload.Len) }

// LoadWith loads the concatenation of two fields.
func (f Field) LoadWith(next Field) []expr.Any {
	register := unix.NFT_REG32_00 + (f.payload.Len+3)/4
	return append(f.Load(), &expr.Payload{Base: next.payload.Base, Offset: next.payload.Offset, Len: next.payload.Len, DestRegister: register})
}

// Is matches if the field has a value.
func (f Field) Is(value ...byte) []expr.Any { return Concat(f.Load(), Equals(value)) }

// In matches if the field's value is in the named set.
func (f Field) In(set string) []expr.Any { return Concat(f.Load(), InSet(set)) }

// Set writes a value to the field.
func (f Field) Set(value ...byte) []expr.Any { return append(Load(value), f.store()) }

// CopyFrom writes the value of another field of the same length.
func (f Field) CopyFrom(source Field) []expr.Any { return append(source.Load(), f.store()) }

func (f Field) store() expr.Any {
	f.payload.OperationType = expr.PayloadWrite
	f.payload.SourceRegister = reg
	return &f.payload
}

// AddToSet adds the loaded key to the named set. An existing element keeps its expiry.
func AddToSet(name string) []expr.Any { return changeSet(name, unix.NFT_DYNSET_OP_ADD) }

// UpdateSet adds the loaded key to the named set, or restarts its timeout.
func UpdateSet(name string) []expr.Any { return changeSet(name, unix.NFT_DYNSET_OP_UPDATE) }

// DeleteFromSet deletes the loaded key from the named set.
func DeleteFromSet(name string) []expr.Any {
	const dynsetDelete = 2 // NFT_DYNSET_OP_DELETE, since Linux 5.4.
	return changeSet(name, dynsetDelete)
}

func changeSet(name string, operation uint32) []expr.Any {
	return []expr.Any{&expr.Dynset{SrcRegKey: reg, SetName: name, Operation: operation}}
}
