/** Bounds the cost of malicious input: huge counts, endless tags and varints, and false lengths. */
import { describe, expect, test } from 'vitest'
import { compile } from '../../src/protocol/codec/compile.ts'
import { decodeRequestHeader } from '../../src/protocol/header.ts'
import { protocolLimits } from '../../src/protocol/limits.ts'
import { apiVersions } from '../../src/protocol/messages/api-versions.ts'
import { fetch } from '../../src/protocol/messages/fetch.ts'
import { metadata } from '../../src/protocol/messages/metadata.ts'
import { produce } from '../../src/protocol/messages/produce.ts'
import { decodeRecords } from '../../src/protocol/records/record.ts'

function int32(value: number): Buffer {
  const bytes = Buffer.alloc(4)
  bytes.writeInt32BE(value)
  return bytes
}

/** Measures the heap growth of `run`. */
function cost<T>(run: () => T): {
  readonly value: T
  readonly grownBytes: number
} {
  const heapBefore = process.memoryUsage().heapUsed
  const value = run()
  return { value, grownBytes: process.memoryUsage().heapUsed - heapBefore }
}

describe('hostile input: array counts', () => {
  test('rejects a count that exceeds the remaining bytes before allocating', () => {
    for (const count of [2 ** 31 - 1, 1_000_001, 100]) {
      const { value, grownBytes } = cost(() =>
        compile(metadata.request, 1).decode(Buffer.concat([int32(count), Buffer.alloc(100)])),
      )
      expect(value).toMatchObject({ ok: false, error: { reason: 'count' } })
      expect(value.error.position).toBeLessThanOrEqual(4)
      expect(grownBytes).toBeLessThan(2 ** 20)
    }
  })

  test('rejects a compact count of 2^32-1', () => {
    const decoded = compile(metadata.request, 12).decode(Buffer.from('ffffffff0f00000000', 'hex'))
    expect(decoded).toMatchObject({ ok: false, error: { reason: 'count' } })
  })

  test('CVE-2026-111108: limits the total number of elements, even if the bytes hold them', () => {
    // Two arrays of 600,000 empty names each would do, one inside the other does too.
    const names = Buffer.alloc(2 * (protocolLimits.elementsPerMessageMax + 1))
    const frame = Buffer.concat([int32(protocolLimits.elementsPerMessageMax + 1), names])
    const value = compile(metadata.request, 1).decode(frame)
    expect(value).toMatchObject({ ok: false, error: { reason: 'limit' } })
    // It stops at the count, before the first element.
    expect(value.error.position).toBeLessThanOrEqual(4)
  })

  test('applies the element limit per message, not per array', () => {
    const topic = (partitions: number) =>
      Buffer.concat([Buffer.alloc(2), int32(partitions), Buffer.alloc(partitions * 4)])
    const forgotten = Buffer.concat([int32(2), topic(600_000), topic(600_000)])
    const head = Buffer.alloc(4 + 4 + 4 + 4 + 1 + 4 + 4 + 4)
    const decoded = compile(fetch.request, 7).decode(Buffer.concat([head, forgotten]))
    expect(decoded).toMatchObject({ ok: false, error: { reason: 'limit' } })
  })
})

describe('hostile input: tagged fields', () => {
  test('CVE-2026-111115: rejects twenty million tagged fields in a request header immediately', () => {
    const head = Buffer.from([0, 18, 0, 4, 0, 0, 0, 1, 0xff, 0xff])
    const frame = Buffer.concat([head, Buffer.from([0x80, 0xda, 0xc4, 0x09]), Buffer.alloc(40_000_000)])
    const { value, grownBytes } = cost(() => decodeRequestHeader(frame))
    expect(value).toMatchObject({ ok: false, error: { reason: 'limit' } })
    expect(value.error.position).toBeLessThanOrEqual(head.length + 4)
    expect(grownBytes).toBeLessThan(2 ** 20)
  })

  test('rejects a tagged field larger than the remaining bytes', () => {
    const decoded = compile(apiVersions.request, 3).decode(Buffer.from('01000109ff7f00', 'hex'))
    expect(decoded).toMatchObject({ ok: false })
  })
})

describe('hostile input: lengths and varints', () => {
  test('rejects a varint of more than five bytes', () => {
    const decoded = compile(metadata.request, 12).decode(Buffer.from('ffffffffffffffffff7f', 'hex'))
    expect(decoded).toMatchObject({ ok: false, error: { reason: 'varint' } })
    const large = compile(metadata.request, 12).decode(Buffer.from('ffffffff1f', 'hex'))
    expect(large).toMatchObject({ ok: false, error: { reason: 'varint' } })
  })

  test('rejects negative lengths other than -1', () => {
    const head = Buffer.from('fffe', 'hex')
    expect(compile(produce.request, 3).decode(head)).toMatchObject({ ok: false, error: { reason: 'length' } })
    const array = Buffer.concat([Buffer.from('ffff000100000001', 'hex'), int32(-2)])
    expect(compile(produce.request, 3).decode(array)).toMatchObject({ ok: false, error: { reason: 'count' } })
  })

  test('decodes invalid UTF-8 as Node.js does', () => {
    const decoded = compile(metadata.request, 1).decode(
      Buffer.concat([int32(1), Buffer.from('0003c328ff', 'hex')]),
    )
    expect(decoded).toMatchObject({ ok: true, value: { topics: [{ name: '\ufffd(\ufffd' }] } })
  })

  test('rejects a string that is too long to encode again, including after UTF-8 replacement', () => {
    const named = (name: Buffer, length: Buffer) => Buffer.concat([length, name])
    const plain = (name: Buffer) => Buffer.concat([int32(1), named(name, int32(name.length).subarray(2))])
    const refused = { ok: false, error: { reason: 'length' } }
    expect(compile(metadata.request, 1).decode(plain(Buffer.alloc(10_923, 0xff)))).toMatchObject(refused)
    expect(compile(metadata.request, 1).decode(plain(Buffer.alloc(10_922, 0xff)))).toMatchObject({ ok: true })
    expect(compile(metadata.request, 1).decode(plain(Buffer.alloc(32_767, 'a')))).toMatchObject({ ok: true })
    // A compact length can exceed the int16 limit. Here it is 32,768.
    const compact = Buffer.concat([
      Buffer.from('02', 'hex'),
      named(Buffer.alloc(32_768, 'a'), Buffer.from('818002', 'hex')),
      Buffer.from('00000000', 'hex'),
    ])
    expect(compile(metadata.request, 9).decode(compact)).toMatchObject(refused)
    const header = Buffer.concat([Buffer.from('00030001000000012aab', 'hex'), Buffer.alloc(10_923, 0xff)])
    expect(decodeRequestHeader(header)).toMatchObject(refused)
  })

  test('rejects records whose declared size or count exceeds their batch', () => {
    const record = Buffer.from('0c00000001010000', 'hex')
    expect(decodeRecords(Buffer.from([0x10, ...record.subarray(1, 6)]), 1)).toMatchObject({ ok: false })
    expect(decodeRecords(Buffer.from('0c000000010100', 'hex'), 1)).toMatchObject({ ok: true })
    expect(decodeRecords(Buffer.from('0c000000010100', 'hex'), 2)).toMatchObject({ ok: false })
    expect(decodeRecords(Buffer.from('0c000000010100', 'hex'), 0)).toMatchObject({ ok: false })
    // A header count far beyond the available bytes.
    expect(decodeRecords(Buffer.from('1200000001feffffff0f', 'hex'), 1)).toMatchObject({ ok: false })
  })
})

describe('hostile input: request headers', () => {
  test('rejects unknown APIs and truncated headers', () => {
    expect(decodeRequestHeader(Buffer.from('03e700000000000000ff', 'hex'))).toMatchObject({
      ok: false,
      error: { reason: 'unknown-api' },
    })
    const frame = Buffer.from('0012000400000007000161' + '00', 'hex')
    expect(decodeRequestHeader(frame)).toMatchObject({ ok: true, value: { correlationId: 7, clientId: 'a' } })
    for (let length = 0; length < frame.length; length++) {
      expect(decodeRequestHeader(frame.subarray(0, length)).ok).toBe(false)
    }
  })

  test('recognizes an ApiVersions request of a future version', () => {
    const decoded = decodeRequestHeader(Buffer.from('0012006300000007ffff00', 'hex'))
    expect(decoded).toMatchObject({ ok: true, value: { apiKey: 18, apiVersion: 99, clientId: null } })
  })

  test('reads the client id with an int16 length in a flexible header', () => {
    const decoded = decodeRequestHeader(Buffer.from('0003000c00000001000161' + '00' + '01', 'hex'))
    expect(decoded).toMatchObject({ ok: true, value: { apiKey: 3, clientId: 'a' }, position: 12 })
  })
})
