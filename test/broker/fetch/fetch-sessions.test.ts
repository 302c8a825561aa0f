import { describe, expect, it } from 'vitest'
import { FetchSessions } from '../../../src/broker/fetch/fetch-sessions.ts'
import { compile, encodeToBuffer } from '../../../src/protocol/codec/compile.ts'
import { errorCode } from '../../../src/protocol/errors.ts'
import { type FetchRequest, fetch } from '../../../src/protocol/messages/fetch.ts'
import type { Random } from '../../../src/runtime/random.ts'

const VERSION = 12

function request(
  sessionId: number,
  sessionEpoch: number,
  offsets: Record<number, number>,
  forgotten: number[] = [],
  currentLeaderEpoch = 0,
): FetchRequest {
  const partitions = Object.entries(offsets).map(([partition, offset]) => ({
    partition: Number(partition),
    currentLeaderEpoch,
    fetchOffset: BigInt(offset),
    partitionMaxBytes: 1_000,
  }))
  const bytes = encodeToBuffer(fetch.request, VERSION, {
    maxWaitMs: 0,
    minBytes: 0,
    isolationLevel: 0,
    sessionId,
    sessionEpoch,
    topics: partitions.length === 0 ? [] : [{ topic: 't', partitions }],
    forgottenTopicsData: forgotten.length === 0 ? [] : [{ topic: 't', partitions: forgotten }],
  })
  const decoded = compile(fetch.request, VERSION).decode(bytes)
  if (!decoded.ok) throw new Error(decoded.error.message)
  return decoded.value
}

function counting(): Random {
  let next = 0
  return { bytes: (size) => Buffer.alloc(size), below: () => ++next }
}

describe('FetchSessions (KIP-227)', () => {
  it('continues with epoch 1 after the largest', () => {
    const sessions = new FetchSessions(counting(), () => 10)
    sessions.open(request(0, 0, { 0: 5 }), VERSION, 0).session.epoch = 2 ** 31 - 1
    const kinds = [2 ** 31 - 1, 1].map((epoch) => sessions.open(request(1, epoch, {}), VERSION, 1).kind)
    expect(kinds).toEqual(['incremental', 'incremental'])
  })

  it('adds, updates and forgets partitions', () => {
    const sessions = new FetchSessions(counting(), () => 10)
    const first = sessions.open(request(0, 0, { 0: 5, 1: 6 }), VERSION, 0)
    expect(first).toMatchObject({ kind: 'full', session: { id: 1, epoch: 1 } })
    const second = sessions.open(request(1, 1, { 1: 9, 2: 1 }, [0]), VERSION, 1)
    if (second.kind !== 'incremental') return expect.unreachable(second.kind)
    expect(second.targets.map(({ index, fetchOffset }) => [index, fetchOffset])).toEqual([
      [1, 9n],
      [2, 1n],
    ])
  })

  it('forgets a partition that a request both lists and forgets', () => {
    const sessions = new FetchSessions(counting(), () => 10)
    sessions.open(request(0, 0, { 0: 5, 1: 6 }), VERSION, 0)
    const second = sessions.open(request(1, 1, { 0: 9, 1: 7 }, [0]), VERSION, 1)
    if (second.kind !== 'incremental') return expect.unreachable(second.kind)
    expect(second.targets.map(({ index }) => index)).toEqual([1])
    expect(second.updated.map(({ index }) => index)).toEqual([1])
    expect(second.forgotten.map(({ index }) => index)).toEqual([0])
  })

  it('resends offsets to a follower only when the leader epoch changes', () => {
    const followerId = 2
    const sessions = new FetchSessions(counting(), () => 10)
    const first = sessions.open(request(0, 0, { 0: 5 }), VERSION, 0, followerId)
    const [target] = first.kind === 'full' ? first.targets : []
    if (target === undefined) return expect.unreachable('there is no target')
    target.lastHighWatermark = 9n
    target.lastLogStartOffset = 2n
    sessions.open(request(1, 1, { 0: 6 }), VERSION, 1, followerId)
    expect([target.lastHighWatermark, target.lastLogStartOffset]).toEqual([9n, 2n])
    sessions.open(request(1, 2, { 0: 6 }, [], 1), VERSION, 1, followerId)
    expect([target.lastHighWatermark, target.lastLogStartOffset]).toEqual([-1n, -1n])
  })

  it('rejects an unknown session with 70, a wrong epoch with 71, and a switch between topic names and ids with 106', () => {
    const sessions = new FetchSessions(counting(), () => 10)
    sessions.open(request(0, 0, { 0: 5 }), VERSION, 0)
    const codeOf = (context: ReturnType<FetchSessions['open']>): number =>
      context.kind === 'error' ? context.errorCode : 0
    expect(codeOf(sessions.open(request(99, 1, {}), VERSION, 0))).toBe(errorCode.FETCH_SESSION_ID_NOT_FOUND)
    expect(codeOf(sessions.open(request(1, 7, {}), VERSION, 0))).toBe(errorCode.INVALID_FETCH_SESSION_EPOCH)
    expect(codeOf(sessions.open(request(1, 1, {}), 13, 0))).toBe(errorCode.FETCH_SESSION_TOPIC_ID_ERROR)
  })

  it('creates no session for the final epoch, and closes an existing one', () => {
    const sessions = new FetchSessions(counting(), () => 10)
    expect(sessions.open(request(0, -1, { 0: 0 }), VERSION, 0)).toMatchObject({ kind: 'full', session: null })
    sessions.open(request(0, 0, { 0: 5 }), VERSION, 0)
    sessions.open(request(1, -1, {}), VERSION, 0)
    expect(sessions.size).toBe(0)
  })

  it('serves without a session when the cache is full, and evicts idle sessions', () => {
    const sessions = new FetchSessions(counting(), () => 1)
    sessions.open(request(0, 0, { 0: 5 }), VERSION, 0)
    expect(sessions.open(request(0, 0, { 0: 5 }), VERSION, 1_000)).toMatchObject({
      kind: 'full',
      session: null,
    })
    expect(sessions.open(request(0, 0, { 0: 5 }), VERSION, 200_000)).toMatchObject({
      kind: 'full',
      session: { id: 2 },
    })
    expect(sessions.size).toBe(1)
  })

  it('moves a partition that returned data to the end', () => {
    const sessions = new FetchSessions(counting(), () => 10)
    const opened = sessions.open(request(0, 0, { 0: 1, 1: 1, 2: 1 }), VERSION, 0)
    if (opened.kind !== 'full' || opened.session === null) return expect.unreachable()
    const first = [...opened.session.targets.values()][0]
    if (first !== undefined) sessions.onResponded(opened.session, first, true)
    expect([...opened.session.targets.values()].map(({ index }) => index)).toEqual([1, 2, 0])
  })

  it.each([0, -1])('reads a duplicate partition once, from its last fetch offset (epoch %i)', (epoch) => {
    const sessions = new FetchSessions(counting(), () => 10)
    const once = request(0, epoch, { 0: 5, 1: 6 })
    const again = request(0, epoch, { 0: 7 })
    const opened = sessions.open({ ...once, topics: [...once.topics, ...again.topics] }, VERSION, 0)
    if (opened.kind !== 'full') return expect.unreachable(opened.kind)
    expect(opened.targets.map(({ index, fetchOffset }) => [index, fetchOffset])).toEqual([
      [0, 7n],
      [1, 6n],
    ])
  })
})
