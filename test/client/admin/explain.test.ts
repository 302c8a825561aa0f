/** What `explain` concludes from the brokers' facts. The brokers' side is in `test/broker/explain`. */
import { describe, expect, it } from 'vitest'
import { explainGroup } from '../../../src/client/admin/explain/group.ts'
import { explainLag } from '../../../src/client/admin/explain/lag.ts'
import { explainTopic } from '../../../src/client/admin/explain/partitions.ts'
import { ClientError } from '../../../src/client/index.ts'
import { EXPLAIN_PARTITIONS_MAX } from '../../../src/protocol/extensions/explain.ts'
import { spyOn } from '../consumer/support.ts'
import { at, startAdmin } from './support.ts'

const leader = (changes = {}) => ({
  ...at(0),
  logStartOffset: 10n,
  highWatermark: 100n,
  lastStableOffset: 100n,
  recentRecords: 50n,
  openProducerId: -1n,
  openProducerIdleMs: 0n,
  findings: [],
  windowMs: 60_000,
  ...changes,
})
const response = (changes = {}) => ({
  errorCode: 0,
  nowMs: 0n,
  windowMs: 60_000,
  leaders: [],
  transactions: [],
  corruptions: [],
  replicaFindings: [],
  hasAllTransactions: true,
  partitionEvents: [],
  groupEvents: [],
  commits: [],
  commitWaitPercent: 0,
  ...changes,
})
const causes = (findings) => findings.map(({ cause }) => cause)

describe('the lag of a partition', () => {
  function explain({
    offset = 20,
    consumed = 10,
    state = 'Stable',
    owned = 2,
    others = [],
    isLed = true,
    ...facts
  }) {
    const leaders = [...(isLed ? [leader(facts)] : []), ...others.map(leader)]
    const entry = (value) => new Map(value === null ? [] : [['t-0', value]])
    const brokers = {
      responses: [response()],
      missingBrokers: [],
      unreachablePartitions: new Set(),
      leaders: new Map(leaders.map((one) => [`${one.topic}-${one.partition}`, one])),
    }
    const owner = owned === 0 ? null : { memberId: 'm', assignment: Array(owned) }
    return explainLag(
      {
        group: { state },
        brokers,
        committed: entry(offset),
        owners: entry(owner),
        recentCommits: entry(consumed),
      },
      at(0),
    )
  }
  const underMinIsr = [{ cause: 'retention-due' }, { cause: 'under-min-isr' }]

  it.each([
    [{}, ['consumer-slow']],
    [{ isLed: false }, ['partition-offline']],
    [{ offset: 9 }, ['offset-out-of-range']],
    [{ offset: 10 }, ['consumer-slow']],
    [{ offset: 100 }, []],
    [{ offset: 100, findings: underMinIsr }, ['under-min-isr']],
    [{ offset: 98, findings: underMinIsr }, ['consumer-slow']],
    [{ lastStableOffset: 21n, openProducerId: 5n }, ['transaction-hanging']],
    [{ lastStableOffset: 22n, openProducerId: 5n }, ['consumer-slow']],
    [{ state: 'PreparingRebalance' }, []],
    [{ owned: 0 }, ['partition-unassigned']],
    [{ owned: 1 }, ['too-few-partitions']],
    [{ consumed: null }, []],
    [{ consumed: 40 }, []],
    [{ consumed: 39 }, ['consumer-slow']],
    [{ consumed: 0, offset: 49 }, ['consumer-stalled']],
    [{ consumed: 0, offset: 50 }, []],
    [{ consumed: 0, offset: null }, ['consumer-stalled']],
    [{ consumed: 0, offset: null, recentRecords: 0n }, []],
    [{ consumed: 0, recentRecords: 0n }, ['consumer-stalled']],
    [
      {
        recentRecords: 61n,
        others: [
          { partition: 1, recentRecords: 10n },
          { partition: 2, recentRecords: 30n },
        ],
      },
      ['hot-partition'],
    ],
    [{ recentRecords: 60n, others: [{ partition: 1, recentRecords: 20n }] }, ['consumer-slow']],
    [{ others: [{ topic: 'u', recentRecords: 0n }] }, ['consumer-slow']],
  ])('with %o has the causes %j', (facts, expected) => expect(causes(explain(facts))).toEqual(expected))

  it('is explained in numbers, with a remedy', () => {
    expect(explain({})).toEqual([
      {
        ...at(0),
        cause: 'consumer-slow',
        message: expect.stringMatching(
          /^Lag 80: in the last .*, producers wrote 50 records, and member "m" committed 10$/,
        ),
        remedy: 'Add members, or make processing faster.',
      },
    ])
    expect(explain({ offset: 7 })[0].message).toBe('3 record(s) were deleted before the group consumed them')
  })
})

describe('a topic', () => {
  /** Each broker is a function from the number of its call and the request to its response. */
  function clusterOf(brokers, partitionCount = 1) {
    const calls = brokers.map(() => 0)
    return {
      nodes: brokers.map((_, nodeId) => ({ nodeId, host: 'node', port: nodeId })),
      retrying: (attempt) => attempt(),
      refresh: async () => ({ topics: [] }),
      topic: async () => ({
        partitions: Array.from({ length: partitionCount }, (_, index) => ({
          partitionIndex: partitionCount - 1 - index,
          replicaNodes: [0, 9],
        })),
      }),
      request: async (nodeId, _, body) => response(brokers[nodeId](calls[nodeId]++, body)),
    }
  }
  const failing = (code) => () => {
    throw new ClientError(code, code, true)
  }
  const blocked = (changes = {}) => ({
    leaders: [leader({ openProducerId: 5n, lastStableOffset: 40n, ...changes })],
  })
  const known = (changes = {}) => ({
    transactions: [
      {
        producerId: 5n,
        transactionalId: 'x',
        partitions: [at(0)],
        ageMs: 1_000n,
        timeoutMs: 60_000,
        isEnding: false,
        ...changes,
      },
    ],
  })

  it.each([
    ['transaction-open', 'of transaction "x", which has been open for', () => known()],
    [
      'transaction-open',
      'of a transaction of producer 5, which has been open',
      () => known({ transactionalId: null }),
    ],
    ['transaction-ending', 'which is ending', () => known({ isEnding: true })],
    ['transaction-hanging', 'No coordinator will end it', () => known({ producerId: 6n })],
    ['transaction-hanging', 'No coordinator will end it', () => known({ partitions: [at(1)] })],
    ['transaction-unknown', 'Its coordinator is unavailable', () => ({ hasAllTransactions: false })],
    ['transaction-unknown', 'Its coordinator is unavailable', failing('TIMED_OUT')],
  ])('reports %s: %s', async (cause, text, coordinator) => {
    const { findings } = await explainTopic(clusterOf([() => blocked(), coordinator]), 't')
    expect(findings).toMatchObject([{ cause, message: expect.stringContaining(text) }])
    expect(findings[0].message).toContain('stop at offset 40 of 100')
  })

  it('calls a transaction hanging only if a second round finds it at the same offset', async () => {
    const advancing = (call) => blocked({ lastStableOffset: BigInt(40 + call) })
    expect((await explainTopic(clusterOf([advancing]), 't')).findings).toEqual([])
    const thenKnown = (call) => (call === 0 ? {} : known())
    expect(causes((await explainTopic(clusterOf([advancing, thenKnown]), 't')).findings)).toEqual([
      'transaction-open',
    ])
    expect(
      causes((await explainTopic(clusterOf([() => blocked({ openProducerId: 0n })]), 't')).findings),
    ).toEqual(['transaction-hanging'])
  })

  it('merges the histories in order, and lists the brokers that are missing', async () => {
    const event = (timeMs, cause) => ({
      partitionEvents: [{ ...at(0), events: [{ timeMs, cause, message: cause }] }],
    })
    const brokers = [
      failing('TIMED_OUT'),
      () => event(2n, 'from-a-newer-broker'),
      () => event(1n, 'broker-shutdown'),
    ]
    expect(await explainTopic(clusterOf(brokers, 2), 't')).toMatchObject({
      findings: [0, 1].map((partition) => ({ partition, cause: 'partition-offline' })),
      history: [
        { timeMs: 1, remedy: 'Start the broker again.' },
        { timeMs: 2, remedy: null },
      ],
      missingBrokers: [0],
    })
    expect((await explainTopic(clusterOf(brokers, 2), 't', 1)).findings).toMatchObject([{ partition: 1 }])
    await expect(explainTopic(clusterOf(brokers, 2), 't', 2)).rejects.toThrow('t-2')
  })

  it('fails if no broker responds, if one denies access, or on a bug', async () => {
    await expect(explainTopic(clusterOf([failing('TIMED_OUT')]), 't')).rejects.toThrow('TIMED_OUT')
    await expect(explainTopic(clusterOf([() => ({}), () => ({ errorCode: 29 })]), 't')).rejects.toThrow(
      'topic t: not authorized',
    )
    await expect(explainTopic(clusterOf([() => ({}), () => JSON.parse('')]), 't')).rejects.toThrow(
      SyntaxError,
    )
  })

  it.each([
    [0, 1],
    [1, 2],
  ])('with %i partitions above the limit of a request takes %i requests', async (extra, count) => {
    const sizes = []
    const broker = (_, { topics }) => sizes.push(topics[0].partitions.length) && {}
    await explainTopic(clusterOf([broker], EXPLAIN_PARTITIONS_MAX + extra), 't')
    expect(sizes).toEqual([EXPLAIN_PARTITIONS_MAX, 1].slice(0, count))
  })
})

describe('a group', () => {
  const NOW_MS = 10_000_000
  const event = (ageMs, cause = 'session-timeout') => ({
    timeMs: BigInt(NOW_MS - ageMs),
    cause,
    message: cause,
    memberId: '',
  })

  async function start(facts) {
    const test = await startAdmin({ topics: ['t'], records: { t: ['a', 'b', 'c'] } })
    spyOn('Explain', (real) => ({ ...real, nowMs: BigInt(NOW_MS), groupEvents: [], ...facts(real) }))
    return { ...test, explain: (groupId = 'g') => test.settled(explainGroup(test.cluster, groupId)) }
  }

  it('without members is a problem only if it lags', async () => {
    const { admin, explain } = await start(() => ({}))
    await admin.alterGroupOffsets('g', [{ ...at(0), offset: 1 }])
    expect(await explain()).toMatchObject({
      state: 'Empty',
      memberCount: 0,
      lag: 2,
      findings: [{ cause: 'no-members', topic: null }],
    })
    await admin.alterGroupOffsets('g', [{ ...at(0), offset: 5 }])
    expect(await explain()).toMatchObject({ lag: 0, findings: [] })
  })

  it('rebalances frequently after three timeouts within ten minutes', async () => {
    let groupEvents = [event(1), event(2, 'poll-timeout'), event(3, 'member-left'), event(600_000)]
    const { admin, explain } = await start(() => ({ groupEvents }))
    await admin.alterGroupOffsets('g', [{ ...at(0), offset: 3 }])
    const { findings, history } = await explain()
    expect([findings, history.map(({ timeMs }) => NOW_MS - timeMs)]).toEqual([[], [600_000, 3, 2, 1]])
    expect(history[1]).toMatchObject({ memberId: null, remedy: expect.stringContaining('group.instance.id') })
    groupEvents = [...groupEvents, event(599_999, 'rebalance-timeout')]
    expect(causes((await explain()).findings)).toEqual(['frequent-rebalances'])
  })

  it("judges a member's progress only 30 s after the last rebalance", async () => {
    let ageMs = 29_999
    const { client, settled, explain } = await start(({ leaders }) => ({
      groupEvents: [event(ageMs, 'member-joined')],
      commits: [{ ...at(0), recentRecords: 0n }],
      leaders: leaders.map((one) => ({ ...one, recentRecords: 1n })),
    }))
    await settled(client.consumer({ groupId: 'g', topics: ['t'], autoCommit: false }).poll())
    expect(await explain()).toMatchObject({ state: 'Stable', memberCount: 1, findings: [] })
    ageMs++
    expect(causes((await explain()).findings)).toEqual(['consumer-stalled'])
  })

  it('that shares its partitions has the lag of its share state, and no static members', async () => {
    const { admin, client, settled, explain } = await start(() => ({
      groupEvents: [event(1, 'member-left')],
    }))
    await admin.alterShareGroupOffsets('q', [{ ...at(0), offset: 1 }])
    expect(await explain('q')).toMatchObject({
      lag: 2,
      findings: [{ cause: 'no-members' }],
      history: [{ remedy: null }],
    })
    await admin.createTopics([{ name: 'u' }])
    await settled(client.shareConsumer({ groupId: 'q', topics: ['u'] }).poll({ timeoutMs: 10_000 }))
    expect((await explain('q')).findings).toMatchObject([{ ...at(0), cause: 'partition-unassigned' }])
  })
})
