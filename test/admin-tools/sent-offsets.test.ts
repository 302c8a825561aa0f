import { expect, it } from 'vitest'
import { SentOffsets } from '../../src/admin-tools/dead-letters/sent-offsets.ts'

it('remembers exactly the offsets that were added, through each commit', () => {
  const COUNT = 61
  const added = new Set()
  let sent = new SentOffsets()
  for (let step = 1; step <= COUNT; step++) {
    const offset = (step * 17) % COUNT
    sent.add(offset, offset + 1)
    added.add(offset)
    sent = new SentOffsets(sent.toCommit())
    const all = Array.from({ length: COUNT + 1 }, (_, one) => one)
    expect(all.filter((one) => sent.has(one))).toEqual(all.filter((one) => added.has(one)))
  }
  expect(sent.toCommit()).toEqual({ offset: COUNT, metadata: '' })
})

it('refuses more gaps than a commit can hold', () => {
  const sent = new SentOffsets()
  for (let offset = 1; offset < 2_000; offset += 2) sent.add(offset, offset + 1)
  expect(() => sent.toCommit()).toThrow('Send the oldest ones first, from offset 0 on')
})

it('remembers which letters returned to their source, and reads the marks of 0.7.0', () => {
  const sent = new SentOffsets({ offset: 2, metadata: '3+1' })
  sent.add(2, 4, true)
  sent.add(4, 5)
  expect(new SentOffsets(sent.toCommit())).toMatchObject({ firstUnsent: 6, returnedRanges: [[2, 4]] })
})
