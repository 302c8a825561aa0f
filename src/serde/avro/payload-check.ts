/**
 * Walks an Avro payload without allocating. avsc trusts the counts that it reads, so five corrupt bytes could
 * make it fill an array with a billion items before it notices the end of the payload.
 */
import { EMPTY_VALUES_MAX } from '../limits.ts'
import { SerdeError } from '../schema.ts'
import { checkValueDepth } from '../value-checks.ts'
import type { AvroType, UnionType } from './types.ts'

const FIXED_SIZES = { null: 0, boolean: 1, float: 4, double: 8 } as const
const PROTO_KEY = '__proto__'
const PROTO = Buffer.from(PROTO_KEY)
/** A record of nullable fields has a few values per byte. No real schema has this many. */
const VALUES_PER_BYTE_MAX = 16

const branchLists = new WeakMap<UnionType, AvroType[]>()

/** Returns the number of bytes that the value takes. */
export function checkPayload(type: AvroType, payload: Buffer): number {
  const walker = new Walker(payload)
  walker.skip(type, 0)
  return walker.position
}

class Walker {
  position = 0
  readonly #payload: Buffer
  #values = 0

  constructor(payload: Buffer) {
    this.#payload = payload
  }

  skip(type: AvroType, depth: number): void {
    checkValueDepth(depth)
    if (++this.#values > EMPTY_VALUES_MAX + this.position * VALUES_PER_BYTE_MAX)
      throw new SerdeError(`the payload has more than ${EMPTY_VALUES_MAX} values that take no bytes`)
    switch (type.kind) {
      case 'int':
      case 'enum': {
        const value = this.#varint()
        if ((value | 0) !== value) throw new SerdeError('an int does not fit in 32 bits')
        break
      }
      case 'long':
        this.#varint()
        break
      case 'string':
      case 'bytes':
        this.#advance(this.#varint())
        break
      case 'fixed':
        this.#advance(type.size)
        break
      case 'record':
        for (const field of type.fields.values()) this.skip(field.type, depth + 1)
        break
      case 'array':
        this.#blocks(type.items, false, depth)
        break
      case 'map':
        this.#blocks(type.values, true, depth)
        break
      case 'union':
        this.skip(this.#branch(type), depth)
        break
      default:
        this.#advance(FIXED_SIZES[type.kind])
    }
  }

  #branch(union: UnionType): AvroType {
    if (!branchLists.has(union)) branchLists.set(union, [...union.branches.values()])
    const index = this.#varint()
    const branch = branchLists.get(union)?.[index]
    if (!branch) throw new SerdeError(`a union has no branch ${index}`)
    return branch
  }

  #blocks(items: AvroType, hasKeys: boolean, depth: number): void {
    for (let count = this.#varint(); count !== 0; count = this.#varint()) {
      // A negative count is followed by the size of the block.
      if (count < 0) this.#varint()
      for (let left = Math.abs(count); left > 0; left--) {
        if (hasKeys) this.#key()
        this.skip(items, depth + 1)
      }
    }
  }

  /** avsc would assign the key `__proto__`, which loses the entry. */
  #key(): void {
    const length = this.#varint()
    this.#advance(length)
    if (length === PROTO.length && PROTO.compare(this.#payload, this.position - length, this.position) === 0)
      throw new SerdeError(`the map key ${PROTO_KEY} is not supported`)
  }

  /** Exact up to 2^53, which is beyond any valid length. */
  #varint(): number {
    let unsigned = 0
    for (let factor = 1; factor <= 2 ** 63; factor *= 128) {
      this.#advance(1)
      const byte = this.#payload[this.position - 1] as number
      unsigned += (byte & 0x7f) * factor
      if (byte < 0x80) return unsigned % 2 === 0 ? unsigned / 2 : -(unsigned + 1) / 2
    }
    throw new SerdeError('a number is longer than 10 bytes')
  }

  #advance(sizeBytes: number): void {
    if (sizeBytes < 0) throw new SerdeError('a length is negative')
    this.position += sizeBytes
    if (this.position > this.#payload.length) throw new SerdeError('the payload is truncated')
  }
}
