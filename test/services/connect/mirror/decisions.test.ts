/** Which ACLs, configs and group offsets the mirror writes, given what the two clusters report. */
import { describe, expect, it } from 'vitest'
import { ClientError } from '../../../../src/client/client-error.ts'
import { parseConfig } from '../../../../src/services/connect/api/index.ts'
import { syncAcls } from '../../../../src/services/connect/mirror/acls.ts'
import { FLOW_CONFIG, IDENTITY_POLICY } from '../../../../src/services/connect/mirror/flow-config.ts'
import { GroupSync, inspectGroups } from '../../../../src/services/connect/mirror/groups.ts'
import { OffsetMap } from '../../../../src/services/connect/mirror/offset-map.ts'
import { PageTopic } from '../../../../src/services/connect/mirror/page-topic.ts'
import { inspectPartitions, partitionsOf } from '../../../../src/services/connect/mirror/partitions.ts'
import { syncConfigs } from '../../../../src/services/connect/mirror/topic-configs.ts'

const TOPIC = {
  name: 'orders',
  targetName: 'a.orders',
  source: { id: 's', partitionCount: 1 },
  target: { id: 't', partitionCount: 1 },
  isForeign: false,
}
const PARTITIONS = partitionsOf([TOPIC])
const refuse = (code) => Promise.reject(new ClientError(code, code, false))
const linkOf = (configs, source, target, more = {}) => ({
  flow: { name: 'a', config: parseConfig(FLOW_CONFIG, configs) },
  source: { admin: source },
  target: { admin: target, ...more },
})

describe('ACLs', () => {
  const parse = (text) => {
    const [permission, operation, resourceType, resourceName, patternType = 'literal'] = text.split(' ')
    return { permission, operation, resourceType, resourceName, patternType, principal: 'User:a', host: '*' }
  }
  const SOURCE = [
    'allow DESCRIBE topic *',
    'allow DESCRIBE_CONFIGS topic ord prefixed',
    'allow WRITE topic orders',
    'allow READ topic ord',
    'allow READ topic orders2 prefixed',
    'allow READ group orders',
    'allow ALTER cluster kafka-cluster',
    'deny WRITE topic orders',
  ].map(parse)

  async function created(configs, existing = []) {
    const calls = []
    const target = {
      describeAcls: async () => existing.map(parse),
      createAcls: async (acls) => calls.push(acls),
    }
    await syncAcls(linkOf(configs, { describeAcls: async () => SOURCE }, target), [TOPIC])
    return calls
  }

  it('creates the denials first, and then the rights to read, as literal ACLs on the copy', async () => {
    expect(await created({})).toEqual([
      ['deny WRITE topic a.orders'].map(parse),
      ['allow DESCRIBE topic a.orders', 'allow DESCRIBE_CONFIGS topic a.orders'].map(parse),
    ])
  })

  it('creates only what is missing, and nothing if it is turned off', async () => {
    expect(await created({}, ['deny WRITE topic a.orders', 'allow DESCRIBE topic a.orders'])).toEqual([
      [parse('allow DESCRIBE_CONFIGS topic a.orders')],
    ])
    expect(await created({ 'sync.topic.acls.enabled': 'false' })).toEqual([])
  })

  it("copies all but the cluster's unchanged with the scope all", async () => {
    expect(await created({ 'sync.acls.scope': 'all', 'replication.policy.class': IDENTITY_POLICY })).toEqual([
      SOURCE.slice(-1),
      SOURCE.slice(0, -2),
    ])
  })
})

describe('topic configs', () => {
  const own = (value) => ({ source: 'topic', value })
  const preset = (value) => ({ source: 'default', value })
  const SOURCE = {
    'segment.ms': own('1'),
    'same.ms': own('1'),
    'retention.ms': preset('2'),
    'flush.ms': preset('3'),
    'min.insync.replicas': own('4'),
    'leader.replication.throttled.replicas': own('*'),
    'message.timestamp.type': own('LogAppendTime'),
  }
  const TARGET = {
    'same.ms': own('1'),
    'segment.bytes': own('5'),
    'flush.ms': preset('6'),
    'unclean.leader.election.enable': own('true'),
    'message.timestamp.type': preset('LogAppendTime'),
  }
  const CREATE_TIME = { 'message.timestamp.type': 'CreateTime' }

  async function sync(configs, target = TARGET, refused = null) {
    const result = { set: {}, deleted: [], problems: [], calls: 0 }
    const alterConfigs = async ([{ name, set, delete: deleted }]) => {
      result.calls++
      if (refused in set || name !== 'a.orders') return refuse('INVALID_CONFIG')
      Object.assign(result.set, set)
      result.deleted.push(...deleted)
    }
    const describing =
      (described) =>
      async ([{ name }]) => [{ name, configs: described }]
    await syncConfigs(
      linkOf(
        configs,
        { describeConfigs: describing(SOURCE) },
        { describeConfigs: describing(target), alterConfigs },
      ),
      [TOPIC],
      result.problems,
    )
    return result
  }

  it.each([
    [{}, { 'segment.ms': '1', 'retention.ms': '2' }, ['segment.bytes']],
    [{ 'use.defaults.from': 'target' }, { 'segment.ms': '1' }, ['segment.bytes']],
    [{ 'sync.topic.configs.enabled': 'false' }, {}, []],
  ])('with %j sets %j and removes %j', async (configs, set, deleted) => {
    expect(await sync(configs)).toEqual({ set: { ...set, ...CREATE_TIME }, deleted, problems: [], calls: 1 })
  })

  it('sets the others if the target refuses one, and nothing if all are equal', async () => {
    expect(await sync({}, TARGET, 'segment.ms')).toMatchObject({
      set: { 'retention.ms': '2', ...CREATE_TIME },
      problems: ['Cannot set segment.ms on topic a.orders: INVALID_CONFIG'],
    })
    expect((await sync({}, { ...SOURCE, 'message.timestamp.type': preset('CreateTime') })).calls).toBe(0)
  })
})

describe('group offsets', () => {
  const KEY = '["g","orders",0]'

  /** The mirror has copied the source's offsets 0 to 9 to the offsets 100 to 109. */
  function setUp() {
    const map = OffsetMap.startingAt(100)
    for (let offset = 0; offset < 10; offset++) map.add(offset, 100 + offset)
    const state = {
      progress: { offset: 10, map: map.toString(), sourceTopicId: 's', targetTopicId: 't' },
      source: { g: 5 },
      target: {},
      targetState: 'Empty',
      targetStart: 0,
      checkpoints: new Map(),
      writes: [],
      problems: [],
      stop: new AbortController(),
    }
    const adminOf = (side, topic) => ({
      listGroups: async () =>
        Object.keys(state[side]).map((groupId) => ({
          groupId,
          protocolType: groupId === 'workers' ? 'connect' : 'consumer',
          state: side === 'target' ? state.targetState : 'Stable',
        })),
      listGroupOffsets: async (groupId) => {
        const offset = state[side][groupId]
        if (typeof offset !== 'number') return refuse(offset ?? 'GROUP_ID_NOT_FOUND')
        return [{ topic: groupId === 'unrelated' ? 'other' : topic, partition: 0, offset }]
      },
    })
    const target = {
      ...adminOf('target', 'a.orders'),
      describeTopics: () => refuse('UNKNOWN_TOPIC_OR_PARTITION'),
      listOffsets: async () => [{ offset: state.targetStart }],
      async alterGroupOffsets(groupId, [{ offset }]) {
        if (state.refusal) return refuse(state.refusal)
        state.target[groupId] = offset
        state.writes.push(`commit ${offset}`)
      },
    }
    const send = async (_topic, records) => {
      for (const { key, value } of records) {
        state.checkpoints.set(key, value)
        state.writes.push(
          value === null ? 'forget' : `checkpoint ${Object.values(JSON.parse(value)).map(String).join(' ')}`,
        )
      }
    }
    const link = linkOf({}, adminOf('source', 'orders'), target, {
      producer: () => ({ send }),
      consumer() {},
    })
    const sync = new GroupSync(link, { signal: state.stop.signal, readOffsets: async () => [state.progress] })
    state.run = async () => {
      state.problems = []
      await sync.run(PARTITIONS, state.problems)
      return state.writes.splice(0)
    }
    state.inspect = () => inspectGroups(link, PARTITIONS, state.checkpoints, state.problems)
    return state
  }

  it('records the offset that it will replace before it commits, and forgets it afterwards', async () => {
    const groups = setUp()
    expect(await groups.run()).toEqual(['checkpoint t 5 105 null', 'commit 105'])
    expect(await groups.run()).toEqual([])
    groups.source.g = 2
    expect(await groups.run()).toEqual(['checkpoint t 2 102 105', 'commit 102', 'checkpoint t 2 102 null'])
    groups.target.g = 105
    expect(await groups.run()).toEqual([])
  })

  it('repeats a commit that was refused, and commits nothing once it is stopping', async () => {
    const groups = setUp()
    await groups.run()
    groups.source = { g: 6 }
    groups.refusal = 'GROUP_AUTHORIZATION_FAILED'
    expect([await groups.run(), groups.problems]).toEqual([
      ['checkpoint t 6 106 105'],
      [expect.stringMatching(/^Cannot commit the offsets of group g/)],
    ])
    groups.refusal = null
    expect(await groups.run()).toEqual(['commit 106', 'checkpoint t 6 106 null'])
    groups.source.g = 7
    groups.stop.abort()
    await expect(groups.run()).rejects.toThrow('aborted')
    expect(groups.target.g).toBe(106)
  })

  it("lets a group that is ahead follow the mirror's position, and never commits below the start of the copy", async () => {
    const groups = setUp()
    groups.source.g = 50
    expect(await groups.run()).toEqual(['checkpoint t 10 110 null', 'commit 110'])
    expect(await groups.run()).toEqual([])
    groups.source = { g: 1 }
    groups.targetStart = 104
    expect(await groups.run()).toContain('commit 104')
  })

  it.each([
    ['the group has members in the target', { targetState: 'Stable', target: { g: null } }],
    ['nothing is copied yet', { progress: null }],
    [
      'the progress belongs to an earlier source topic',
      { progress: { offset: 10, map: '-1,0,0', sourceTopicId: 'old', targetTopicId: 't' } },
    ],
    [
      'the progress belongs to an earlier copy',
      { progress: { offset: 10, map: '-1,0,0', sourceTopicId: 's', targetTopicId: 'old' } },
    ],
    ['the group has its own offset in the target', { target: { g: 0 } }],
    [
      'the group is excluded, of another kind or of other topics',
      { source: { 'connect-x': 1, workers: 1, unrelated: 1 } },
    ],
  ])('writes nothing if %s', async (_, state) => {
    expect(await Object.assign(setUp(), state).run()).toEqual([])
  })

  it.each([
    [105, { source: 5, target: 105 }, 'exact'],
    [105, { source: 4, target: 105 }, 'pending'],
    [105, { source: 5, target: 105, topicId: 'old' }, 'pending'],
    [null, { source: 5, target: 105 }, 'pending'],
    [101, { source: 5, target: 105, previous: 101 }, 'pending'],
    [107, { source: 5, target: 105 }, 'moved'],
    [107, { source: 4, target: 104 }, 'diverged'],
    [null, { source: 5, target: null }, 'expired'],
    [101, { source: 5, target: null, previous: 101 }, 'expired'],
    [null, { source: 4, target: null }, 'pending'],
  ])('judges the offset %s in the target with the checkpoint %j as %s', async (offset, checkpoint, state) => {
    const groups = Object.assign(setUp(), { target: { g: offset } })
    groups.checkpoints.set(KEY, JSON.stringify({ topicId: 't', previous: null, ...checkpoint }))
    expect(await groups.inspect()).toMatchObject([
      { isActiveInSource: true, isActiveInTarget: false, offsets: [{ state }] },
    ])
  })

  it('lists the groups by name, without those that have no offsets for the copies', async () => {
    const groups = Object.assign(setUp(), { source: { z: 1, unrelated: 1, b: 1, m: 1 } })
    expect((await groups.inspect()).map(({ groupId }) => groupId)).toEqual(['b', 'm', 'z'])
  })

  it('forgets a checkpoint only when the group is gone from both clusters, and every group could be read', async () => {
    const groups = setUp()
    await groups.run()
    groups.source = {}
    expect(await groups.run()).toEqual([])
    groups.source = { g: 'GROUP_AUTHORIZATION_FAILED' }
    groups.target = {}
    expect([await groups.run(), groups.problems.length]).toEqual([[], 1])
    groups.source = {}
    expect([await groups.run(), await groups.run()]).toEqual([['forget'], []])
  })
})

it.each([
  [{ offset: 3 }, 0, null],
  [{ offset: 9 }, 0, null],
  [{ offset: 10 }, 0, 'the source has lost offsets 9 to 9'],
  [{ offset: 2 }, 0, 'the source deleted offsets 2 to 2'],
  [null, 0, null],
  [null, 1, 'the target has records of another origin'],
])(
  'with the progress %j in a source of offsets 3 to 8, and %i records in the copy, the problem is: %s',
  async (progress, count, problem) => {
    const ranging = (earliest, latest) => ({
      listOffsets: async (_, end) => [{ offset: { earliest, latest }[end] }],
    })
    const stored = progress && { ...progress, sourceTopicId: 's', targetTopicId: 't' }
    const [facts] = await inspectPartitions(
      linkOf({}, ranging(3, 9), ranging(7, 7 + count)),
      PARTITIONS,
      async () => [stored],
    )
    expect(facts.problem).toEqual(problem && expect.stringContaining(problem))
  },
)

describe('the topic of pages', () => {
  function open(poll, addresses = []) {
    const reads = []
    let assigned = []
    const consumer = {
      assign: (partitions) => (assigned = partitions),
      poll: async () => poll(reads[reads.push(assigned[0].offset) - 1]),
    }
    const client = {
      consumer: () => consumer,
      producer: () => ({ send: async () => addresses.map((offset) => ({ offset })) }),
    }
    return { reads, pages: new PageTopic(client, 'map', undefined), isIdle: () => assigned.length === 0 }
  }
  const page = (offset) => [{ records: [{ offset, key: 'own', value: `page ${offset}` }] }]

  it("keeps the 256 pages that were read last, and returns no other partition's", async () => {
    const { reads, pages, isIdle } = open(page)
    const store = pages.storeOf('own')
    for (let address = 0; address < 256; address++) await store.read(address)
    reads.length = 0
    for (const address of [0, 256, 0, 2, 1]) expect(await store.read(address)).toBe(`page ${address}`)
    expect([reads, await pages.storeOf('other').read(0), isIdle()]).toEqual([[256, 1], null, true])
  })

  it('tells a page that is gone from a cluster that does not respond', async () => {
    const read = (poll) => open(poll).pages.storeOf('own').read(5)
    expect([await read(() => page(6)), await read(() => refuse('OFFSET_OUT_OF_RANGE'))]).toEqual([null, null])
    await expect(read(() => [])).rejects.toMatchObject({ name: 'RetriableError' })
    await expect(read(() => refuse('TOPIC_AUTHORIZATION_FAILED'))).rejects.toThrow('AUTHORIZATION')
    await expect(open(page, [4, -1]).pages.storeOf('own').write(['a', 'b'])).rejects.toThrow(
      'reported no offset',
    )
  })
})
