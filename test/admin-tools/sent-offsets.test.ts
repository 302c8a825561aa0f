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
  expect(sent.toCommit()).toEqual({ offset: COUNT, metadata: ';' })
})

it('refuses more gaps than a commit can hold', () => {
  const sent = new SentOffsets()
  for (let offset = 1; offset < 2_000; offset += 2) sent.add(offset, offset + 1)
  expect(() => sent.toCommit()).toThrow('Send the oldest ones first, from offset 0 on')
})

it('remembers which letters returned to their source, and assumes none for the marks of 0.7.0', () => {
  const sent = new SentOffsets({ offset: 2, metadata: '' })
  sent.add(2, 4)
  sent.add(4, 5, true)
  const stored = new SentOffsets(sent.toCommit())
  expect([0, 1, 2, 3, 4, 5].filter((offset) => stored.hasReturnedToSource(offset))).toEqual([2, 3])
})

it('never takes a letter for returned that went elsewhere, however many did', () => {
  const sent = new SentOffsets()
  for (let offset = 0; offset < 2_000; offset++) sent.add(offset, offset + 1, offset % 2 === 0)
  const stored = new SentOffsets(sent.toCommit())
  const offsets = Array.from({ length: 2_000 }, (_, offset) => offset)
  expect(offsets.filter((offset) => offset % 2 === 0 && stored.hasReturnedToSource(offset))).toEqual([])
})
