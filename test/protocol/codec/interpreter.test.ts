/** The interpreter has the results and the errors of the generated codecs. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { defaultBudget } from '../../../src/protocol/codec/budget.ts'
import { compile } from '../../../src/protocol/codec/compile.ts'
import { structReader, structWriter } from '../../../src/protocol/codec/interpreter.ts'
import { Reader } from '../../../src/protocol/codec/reader.ts'
import { encodedArray, reusableArray } from '../../../src/protocol/codec/reusable-array.ts'
import { Writer } from '../../../src/protocol/codec/writer.ts'
import { allApis } from '../../../src/protocol/messages/index.ts'
import { isFlexible } from '../../../src/protocol/schema/message.ts'
import { WireFault } from '../../../src/protocol/wire-error.ts'
import { allOtherMessages } from '../all-messages.ts'
import { structOf } from '../arbitraries.ts'
import { mutate, Random } from '../fuzz/mutate.ts'

const messages = [...allApis.flatMap((api) => [api.request, api.response]), ...allOtherMessages]

function encodingOf(write: (writer: Writer) => void): Buffer | string {
  const writer = new Writer()
  try {
    write(writer)
    return writer.finishFlat()
  } catch (error) {
    return String(error)
  }
}

/** Returns the checks for one version. Each returns what both codecs made of its input. */
function checksOf(message, version: number) {
  const dialect = { name: message.name, version, flexible: isFlexible(message, version) }
  const [read, write] = [structReader, structWriter].map((create) => create(message.fields, dialect))
  const generated = compile(message, version)
  return {
    encode(value) {
      const expected = encodingOf((writer) => generated.encode(value, writer))
      expect(encodingOf((writer) => write(writer, value))).toEqual(expected)
      return expected
    },
    decode(bytes: Buffer, createReader = () => new Reader(bytes)) {
      const expected = generated.decodeFrom(createReader())
      const reader = createReader()
      let actual: object
      try {
        actual = { ok: true, value: read(reader, 0), position: reader.position }
      } catch (fault) {
        if (!(fault instanceof WireFault)) throw fault
        actual = { ok: false, error: fault.error }
      }
      expect(actual).toEqual(expected)
      return expected
    },
  }
}

test('agrees on every version of every message, also on corrupt bytes and on values of other versions', async () => {
  const random = new Random(1)
  const outcomes = { encoded: 0, refused: 0, decoded: 0, corrupt: 0 }
  for (const message of messages) {
    const { min, max } = message.versions
    const sample = (version: number) =>
      fc.sample(structOf(message.fields, version, isFlexible(message, version)), {
        numRuns: 2,
        seed: version + 1,
      })
    const newest = await sample(max)
    for (let version = min; version <= max; version++) {
      const { encode, decode } = checksOf(message, version)
      const own = await sample(version)
      const partial = Object.keys(own[0]).map((name) => ({ ...own[0], [name]: undefined }))
      for (const value of [...partial, ...newest])
        outcomes[Buffer.isBuffer(encode(value)) ? 'encoded' : 'refused']++
      for (const bytes of own.map(encode))
        for (const input of [bytes, mutate(bytes, random), mutate(bytes, random)])
          outcomes[decode(input).ok ? 'decoded' : 'corrupt']++
    }
  }
  expect(Math.min(...Object.values(outcomes))).toBeGreaterThan(500)
})

const messageNamed = (name: string) => messages.find((message) => message.name === name)

test('writes reusable and encoded arrays, and shortens an error message', () => {
  const { encode } = checksOf(messageNamed('DeleteTopicsResponse'), 5)
  const responses = [{ name: 'orders', errorCode: 3, errorMessage: 'long'.repeat(10_000) }]
  const bytes = encode({ throttleTimeMs: 0, responses })
  expect(bytes.length).toBeLessThan(10_000)
  const reusable = reusableArray([...responses])
  expect([
    encode({ throttleTimeMs: 0, responses: reusable }),
    encode({ throttleTimeMs: 0, responses: reusable }),
  ]).toEqual([bytes, bytes])
  expect(encode({ throttleTimeMs: 0, responses: encodedArray([bytes.subarray(4, -1)]) })).toEqual(bytes)
})

test('charges long names to the elements below them', () => {
  const { encode, decode } = checksOf(messageNamed('OffsetDeleteRequest'), 0)
  const partitions = Array(10).fill({ partitionIndex: 0 })
  const bytes = encode({ groupId: 'g'.repeat(2_000), topics: [{ name: 't'.repeat(2_000), partitions }] })
  const fits = (longNameBytes: number) =>
    decode(bytes, () => new Reader(bytes, 0, bytes.length, { ...defaultBudget, longNameBytes })).ok
  expect([fits(30_000), fits(50_000)]).toEqual([false, true])
})
