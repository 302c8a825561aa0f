import { expect, it } from 'vitest'
import { readFetchSequence, writeFetchSequence } from '../../../src/broker/fetch/follower-tags.ts'

it('round-trips the sequence number', () => {
  expect(readFetchSequence(writeFetchSequence(1))).toBe(1)
  expect(readFetchSequence(writeFetchSequence(2 ** 40))).toBe(2 ** 40)
})

it('reads 0 if the field is missing or malformed', () => {
  expect(readFetchSequence(undefined)).toBe(0)
  expect(readFetchSequence([])).toBe(0)
  expect(readFetchSequence([{ tag: 10_001, data: Buffer.alloc(3) }])).toBe(0)
  expect(readFetchSequence([{ tag: 7, data: Buffer.alloc(8, 1) }])).toBe(0)
})
