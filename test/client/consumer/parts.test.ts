/** The consumer's bookkeeping, without a broker. */
import { describe, expect, it } from 'vitest'
import { Assignment } from '../../../src/client/consumer/assignment.ts'
import { BackgroundErrors } from '../../../src/client/consumer/background-errors.ts'
import { consumerConfig } from '../../../src/client/consumer/consumer-options.ts'
import { FetchSession } from '../../../src/client/consumer/fetch-session.ts'
import { PartitionState } from '../../../src/client/consumer/partition-state.ts'
import { PartitionUpdates } from '../../../src/client/consumer/partition-updates.ts'
import { decodeRecordSet, RecordSet } from '../../../src/client/consumer/record-set.ts'
import { ClientError } from '../../../src/client/index.ts'
import { errorCode } from '../../../src/protocol/errors.ts'
import { buildBatch } from '../../../src/protocol/records/builder.ts'
import { ZERO_UUID } from '../../../src/protocol/uuid.ts'
import { manualClock } from '../../support/manual-clock.ts'

const at = (partition) => ({ topic: 't', partition })
const transient = new ClientError('TIMED_OUT', 'transient', true)
const batch = (baseOffset, count = 1, fields = {}) =>
  buildBatch(
    Array.from({ length: count }, () => ({ key: null, value: Buffer.from('v'), timestampMs: 1, ...fields })),
    { baseOffset },
  )

function startAssignment(prefetchBytes = 100) {
  const events = []
  const assignment = new Assignment(prefetchBytes, {
    onDeliverable: () => events.push('deliverable'),
    onRoom: () => events.push('room'),
    onChanged: () => events.push('changed'),
  })
  const during = (action) => {
    events.length = 0
    action()
    return [...events]
  }
  return { assignment, during }
}

describe('the assignment', () => {
  const records = (heldBytes) => ({
    heldBytes,
    end: { offset: 9, leaderEpoch: 1 },
    isDetached: false,
    detach() {
      this.isDetached = true
    },
  })

  it('has no room from prefetchBytes on, and says when it has room again', () => {
    const { assignment, during } = startAssignment()
    expect(during(() => assignment.add(at(0)))).toEqual(['changed'])
    const state = assignment.add(at(0))
    expect(during(() => assignment.append(state, records(1)))).toEqual(['deliverable'])
    assignment.append(state, records(98))
    expect(assignment.hasRoom).toBe(true)
    assignment.append(state, records(1))
    expect([assignment.hasRoom, state.fetched.offset]).toEqual([false, 9])
    expect([during(() => assignment.shift(state)), during(() => assignment.shift(state))]).toEqual([
      ['room'],
      [],
    ])
  })

  it('keeps the data of paused partitions in a budget of their own, and drops what exceeds it', () => {
    const { assignment, during } = startAssignment()
    const [kept, dropped] = [assignment.add(at(0)), assignment.add(at(1))]
    assignment.append(kept, records(100))
    expect(during(() => assignment.setPaused(kept, true))).toEqual(['room', 'changed'])
    expect([kept.buffer, during(() => assignment.setPaused(kept, true))]).toMatchObject([
      [{ isDetached: true }],
      [],
    ])
    assignment.setPaused(dropped, true)
    expect(during(() => assignment.append(dropped, records(1)))).toEqual(['changed'])
    expect([dropped.buffer, dropped.fetched.offset]).toEqual([[], -1])
    expect([during(() => assignment.setPaused(kept, false)), assignment.hasRoom]).toEqual([
      ['deliverable', 'changed'],
      false,
    ])
  })

  it('forgets the data and the error of a partition that seeks or goes', () => {
    const { assignment, during } = startAssignment()
    const state = assignment.add(at(0))
    assignment.append(state, records(100))
    expect(during(() => assignment.fail(state, transient))).toEqual(['deliverable'])
    assignment.seek(state, { offset: 4, leaderEpoch: 2 })
    const position = { offset: 4, leaderEpoch: 2 }
    expect(state).toMatchObject({
      lookup: null,
      error: null,
      fetched: position,
      finished: position,
      hasUndelivered: false,
    })
    expect([assignment.hasRoom, assignment.deliverable.size]).toEqual([true, 0])
    assignment.seek(state, { timestampMs: 5 })
    expect(state).toMatchObject({ lookup: { timestampMs: 5 }, deliveredOffset: -1 })

    assignment.append(state, records(100))
    assignment.remove(state)
    const successor = assignment.add(at(0))
    assignment.remove(state)
    expect([assignment.states[0] === successor, successor === state, assignment.hasRoom]).toEqual([
      true,
      false,
      true,
    ])
  })
})

describe('a partition', () => {
  it('advances record by record, then past trailing markers, and keeps an error for last', () => {
    const state = new PartitionState(at(0))
    const decoded = {
      records: [
        { offset: 3, leaderEpoch: 1 },
        { offset: 5, leaderEpoch: 2 },
      ],
      next: { offset: 8, leaderEpoch: 3 },
      error: transient,
    }
    state.advance(decoded, 1)
    expect(state.delivered).toEqual({ offset: 4, leaderEpoch: 1 })
    state.advance(decoded, 1)
    expect([state.delivered, state.decoded]).toEqual([decoded.next, { ...decoded, records: [] }])
    state.advance(state.decoded, 0)
    expect(state.decoded).toBeNull()
  })

  it.each([{ buffer: [{}] }, { decoded: {} }, { isDecoding: true }])(
    'has undelivered data with %j',
    (fields) => {
      expect(Object.assign(new PartitionState(at(0)), fields).hasUndelivered).toBe(true)
    },
  )

  it('is replaced only if both topic ids are known and differ', () => {
    const state = new PartitionState(at(0))
    expect(state.isReplaced('old')).toBe(false)
    state.topicId = 'new'
    expect(['old', 'new', undefined].map((id) => state.isReplaced(id))).toEqual([true, false, false])
  })
})

describe('background errors', () => {
  function start(retryTimeoutMs?) {
    const clock = manualClock()
    const test = { clock, wakeCount: 0 }
    const errors = new BackgroundErrors({ clock }, { retryTimeoutMs }, () => test.wakeCount++)
    const pending = () => {
      try {
        return errors.throwPending() ?? null
      } catch (error) {
        return error.message ?? error
      }
    }
    return Object.assign(test, { errors, pending })
  }

  it('are thrown once, the first one first, unless they are fatal', () => {
    const test = start()
    const { errors, pending } = test
    errors.report('first')
    errors.report('second')
    expect([pending(), pending()]).toEqual(['first', null])
    errors.onFailure({}, 'of an activity')
    errors.report('of a callback')
    expect(pending()).toBe('of a callback')
    errors.report('other')
    errors.reportFatal('fatal')
    errors.reportFatal('later')
    expect([pending(), pending(), test.wakeCount]).toEqual(['fatal', 'fatal', 7])
    errors.clear()
    expect(pending()).toBeNull()
  })

  it('that are transient surface after each retryTimeoutMs without a success of their activity', async () => {
    const { clock, errors, pending } = start(100)
    const activity = {}
    const failAfter = async (ms) => {
      await clock.advance(ms)
      errors.onFailure(activity, transient)
      return pending()
    }
    expect([
      await failAfter(0),
      await failAfter(99),
      await failAfter(1),
      await failAfter(99),
      await failAfter(1),
    ]).toEqual([null, null, 'transient', null, 'transient'])
    errors.onSuccess(activity)
    expect(await failAfter(500)).toBeNull()

    await clock.advance(100)
    errors.onFailure(activity, transient)
    errors.onSuccess({})
    expect(pending()).toBe('transient')
    await clock.advance(100)
    errors.onFailure(activity, transient)
    errors.onSuccess(activity)
    expect(pending()).toBeNull()
  })
})

describe('a fetch session', () => {
  const stateAt = (partition) =>
    Object.assign(new PartitionState(at(partition)), { topicId: 'id', leaderEpoch: 0 })
  const summary = ({ sessionEpoch, topics, forgottenTopicsData }) => [
    sessionEpoch,
    topics.flatMap(({ partitions }) => partitions.map(({ partition }) => partition)),
    forgottenTopicsData.flatMap(({ partitions }) => partitions),
  ]

  it('lists what has changed or gone, and starts over for a new state or topic id', () => {
    const session = new FetchSession(1)
    const states = [0, 1, 2].map(stateAt)
    const next = (list, sessionId = 7) => {
      const request = summary(session.nextRequest(list))
      session.onResponse(sessionId)
      return request
    }
    expect([next(states), next(states), session.id]).toEqual([[0, [0, 1, 2], []], [1, [], []], 7])
    states[0].fetched = { offset: 5, leaderEpoch: 0 }
    states[1].leaderEpoch = 1
    expect(next(states.slice(0, 2))).toEqual([2, [0, 1], [2]])
    expect(next([states[0], stateAt(1)])).toEqual([0, [0, 1], []])
    states[0].topicId = 'other'
    expect([next([states[0]], 0), session.id]).toEqual([[0, [0], []], null])
    expect([session.find({ topic: '', topicId: 'other' }, 0).state, session.find({ topic: 't' }, 1)]).toEqual(
      [states[0], undefined],
    )
  })
})

describe('updates of a partition', () => {
  function start(options = {}, fields = {}) {
    const { assignment } = startAssignment(1e6)
    const events = []
    const cluster = {
      world: { clock: manualClock() },
      retryDelayMs: (failures) => 10 * failures,
      forget: () => events.push('forget'),
    }
    const errors = { onSuccess: () => events.push('success'), onFailure: () => events.push('failure') }
    const listener = { onMoved: () => events.push('moved'), onReset: () => events.push('reset') }
    const updates = new PartitionUpdates(
      { assignment, cluster, errors, config: consumerConfig(options) },
      listener,
    )
    const state = assignment.add(at(0))
    assignment.seek(state, { offset: 10, leaderEpoch: 2 })
    Object.assign(state, { topicId: 'id', leaderId: 1, leaderEpoch: 3 }, fields)
    const fetched = (part, version = state.version) =>
      updates.onFetched(
        { state, from: state.fetched, version },
        {
          errorCode: 0,
          highWatermark: -1n,
          lastStableOffset: -1n,
          preferredReadReplica: -1,
          records: null,
          divergingEpoch: { epoch: -1, endOffset: -1n },
          currentLeader: { leaderId: -1, leaderEpoch: -1 },
          ...part,
        },
      )
    return { updates, state, events, fetched }
  }
  const follower = () => ({ readReplica: { nodeId: 2, untilMs: 99 } })
  const outOfRange = { errorCode: errorCode.OFFSET_OUT_OF_RANGE }
  const diverging = (endOffset) => ({ divergingEpoch: { epoch: 1, endOffset } })

  it.each([
    [{ leaderId: 2, leaderEpoch: 2 }, {}, { leaderId: 1, leaderEpoch: 3, nodeId: 2 }],
    [{ leaderId: 3, leaderEpoch: 3 }, {}, { leaderId: 3, nodeId: 2 }],
    [{ leaderId: 3, leaderEpoch: 4 }, {}, { leaderEpoch: 4, nodeId: 3 }],
    [{ leaderId: 3, leaderEpoch: -1 }, {}, { leaderEpoch: -1, nodeId: 3 }],
    [{ leaderId: 3, leaderEpoch: 0 }, { leaderEpoch: 1 }, { leaderId: -1 }],
    [{ leaderId: 3, leaderEpoch: 1 }, { leaderEpoch: 2 }, { leaderId: 1 }],
  ])(
    'take the leader %j in %j only if it is not older than what was read',
    (leadership, fields, expected) => {
      const { updates, state } = start({}, { ...follower(), ...fields })
      updates.onMetadata(state, ZERO_UUID, leadership)
      expect(state).toMatchObject({ topicId: 'id', ...expected })
    },
  )

  it('accept another topic id only after the current one has failed', () => {
    const { updates, state } = start({ offsetReset: 'latest' })
    updates.onMetadata(state, 'new', { leaderId: 2, leaderEpoch: 0 })
    expect(state).toMatchObject({ topicId: 'id', deliveredOffset: 10 })
    state.leaderId = -1
    updates.onMetadata(state, 'new', { leaderId: 2, leaderEpoch: 0 })
    expect(state).toMatchObject({ topicId: 'new', leaderId: 2, lookup: 'latest', deliveredOffset: -1 })
  })

  it.each([
    [0n, { lookup: null, deliveredOffset: 0 }],
    [-1n, { lookup: 'latest' }],
  ])('start at the listed offset %s', (offset, expected) => {
    const { updates, state, events } = start({}, { failures: 3 })
    updates.onListedOffset(state, { errorCode: 0, offset })
    expect([state, events]).toMatchObject([{ ...expected, failures: 0 }, ['success', 'reset']])
  })

  it('wait for metadata after a transient error, and stop at another', () => {
    const { updates, state, events, fetched } = start({}, follower())
    updates.onListedOffset(state, { errorCode: errorCode.NOT_LEADER_OR_FOLLOWER })
    expect([state, events]).toMatchObject([
      { nodeId: -1, retryAtMs: 10, error: null },
      ['failure', 'forget', 'moved'],
    ])
    fetched({ errorCode: errorCode.UNKNOWN_SERVER_ERROR })
    expect(state).toMatchObject({ retryAtMs: 20, error: null })
    fetched({ errorCode: errorCode.TOPIC_AUTHORIZATION_FAILED })
    expect([state.error.code, events.length]).toEqual(['TOPIC_AUTHORIZATION_FAILED', 6])
  })

  it.each([
    [{ leaderId: 0, leaderEpoch: 4 }, 0, ['moved']],
    [{ leaderId: 2, leaderEpoch: 3 }, -1, ['failure', 'forget', 'moved']],
    [{ leaderId: -1, leaderEpoch: 4 }, -1, ['failure', 'forget', 'moved']],
  ])('follow the hint %j only if it is newer', (currentLeader, nodeId, expected) => {
    const { state, events, fetched } = start({}, follower())
    fetched({ errorCode: errorCode.NOT_LEADER_OR_FOLLOWER, currentLeader })
    expect([state.nodeId, events]).toEqual([nodeId, expected])
  })

  it('keep only the watermarks of a response from before a seek', () => {
    const { state, fetched } = start()
    for (const part of [
      outOfRange,
      diverging(0n),
      { highWatermark: 0n, lastStableOffset: 0n, records: batch(10), preferredReadReplica: 2 },
      {},
    ])
      fetched(part, -1)
    expect(state).toMatchObject({
      deliveredOffset: 10,
      highWatermark: 0,
      lastStableOffset: 0,
      buffer: [],
      nodeId: 1,
    })
  })

  it('move to a preferred replica for metadataMaxAgeMs, and buffer only whole batches', () => {
    const { state, events, fetched } = start()
    fetched({ preferredReadReplica: 1, records: batch(10).subarray(0, 30) })
    fetched({ preferredReadReplica: 0, records: batch(10) })
    expect([state.readReplica, state.buffer.length, events]).toEqual([
      { nodeId: 0, untilMs: 30_000 },
      1,
      ['success', 'success', 'moved'],
    ])
  })

  it.each([outOfRange, diverging(5n)])('let only the leader declare a position invalid', (part) => {
    const { state, events, fetched } = start({}, follower())
    fetched(part)
    expect([state, events]).toMatchObject([{ nodeId: 1, deliveredOffset: 10, retryAtMs: 10 }, ['moved']])
  })

  it('deliver buffered records before a reset, but drop them after a truncation', () => {
    const { state, fetched } = start()
    fetched({ records: batch(10) })
    fetched(outOfRange)
    expect(state).toMatchObject({ hasUndelivered: true, lookup: null, retryAtMs: 10 })
    fetched(diverging(0n))
    expect(state).toMatchObject({ hasUndelivered: false, fetched: { offset: 10, leaderEpoch: 2 } })
  })

  it.each([
    [0n, { offset: 0, leaderEpoch: 1 }, 0],
    [10n, { offset: 10, leaderEpoch: 1 }, 7],
    [12n, { offset: 10, leaderEpoch: 1 }, 7],
  ])(
    'return to where the log diverges at %s, and finish nothing by that',
    (endOffset, position, finishedOffset) => {
      const { state, fetched } = start({}, { finishedOffset: 7 })
      fetched(diverging(endOffset))
      expect([state.fetched, state.finishedOffset]).toEqual([position, finishedOffset])
    },
  )

  it("fail at a divergence with offsetReset 'none', and keep the position", () => {
    const { updates, state, fetched } = start({ offsetReset: 'none' })
    fetched(diverging(4n))
    expect(state).toMatchObject({
      lookup: null,
      error: {
        offset: 10,
        message: expect.stringContaining('t-0 at offset 10: the log was truncated, and diverges at offset 4'),
      },
    })
    state.deliveredOffset = 0
    updates.reset(state, 'out-of-range', 'gone')
    expect([state.lookup, state.error.message]).toEqual([
      null,
      "t-0 at offset 0: gone, and offsetReset is 'none'",
    ])
  })
})

describe('a record set', () => {
  const from = { offset: 0, leaderEpoch: -1 }

  it('decodes whole batches until it has enough records or bytes', () => {
    const bytes = Buffer.concat([batch(0, 2), batch(2, 2), batch(4, 2)])
    const lengths = (...limits) => new RecordSet(at(0), bytes, from, []).decode(...limits).records.length
    expect([lengths(2), lengths(3), lengths(99, 16), lengths(99, 17)]).toEqual([2, 4, 2, 4])
  })

  it('continues from a copy after it is detached', () => {
    const bytes = Buffer.concat([batch(0), batch(1)])
    const set = new RecordSet(at(0), bytes, from, [])
    set.decode(1)
    set.detach()
    bytes.fill(0)
    expect([set.decode(1).records[0].offset, set.isExhausted]).toEqual([1, true])
  })

  it('never moves its position back', () => {
    const position = { offset: 1, leaderEpoch: 7 }
    const set = new RecordSet(at(0), batch(0), position, [])
    expect([set.end, set.decode(1).next]).toEqual([position, position])
  })

  it.each([63, 64, -64, -65, 8_191, 8_192, -8_193, 2 ** 20, -(2 ** 40), 2 ** 50])(
    'reads a timestamp delta of %i',
    (delta) => {
      const records = [2 ** 41, 2 ** 41 + delta].map((timestampMs) => ({
        key: Buffer.alloc(0),
        value: null,
        timestampMs,
        headers: [{ key: 'é', value: null }],
      }))
      expect(decodeRecordSet(buildBatch(records), 0).records).toMatchObject(records)
    },
  )
})
