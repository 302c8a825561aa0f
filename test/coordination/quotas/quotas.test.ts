/** The expected codes and messages are those of Kafka 4.3.1, except where `decideAlterClientQuotas` says otherwise. */
import { describe, expect, it } from 'vitest'
import { coordinationLimits } from '../../../src/coordination/limits.ts'
import { apply } from '../../../src/coordination/metadata/image/apply.ts'
import { emptyImage } from '../../../src/coordination/metadata/image/image.ts'
import { decideAlterClientQuotas } from '../../../src/coordination/quotas/alter-client-quotas.ts'
import { describeQuotas } from '../../../src/coordination/quotas/describe-client-quotas.ts'
import { clientQuota, connectionRates } from '../../../src/coordination/quotas/quota-index.ts'
import { TokenBuckets } from '../../../src/coordination/quotas/token-buckets.ts'

const PRODUCE = 'producer_byte_rate'
const CONNECT = 'connection_creation_rate'

function entry(entity, key, value, remove = false) {
  const parts = Object.entries(entity).map(([entityType, entityName]) => ({ entityType, entityName }))
  return { entity: parts, ops: [{ key, value, remove }] }
}

const decide = (entries, image = emptyImage, validateOnly = false) =>
  decideAlterClientQuotas(image, { entries, validateOnly })

function imageWith(...entries) {
  return apply(emptyImage, decide(entries).records).image
}

it.each([
  [['consumer_byte_rate', 'request_percentage', PRODUCE]],
  [[PRODUCE, 'consumer_byte_rate', 'controller_mutation_rate', 'request_percentage']],
])('describes a user before its clients, and values in the order %j', (keys) => {
  const ops = keys.toSorted().map((key) => ({ key, value: 1_000, remove: false }))
  const entities = [{ user: 'User1', 'client-id': 'Client1' }, { user: 'User1' }]
  const image = imageWith(...entities.map((entity) => ({ ...entry(entity, PRODUCE, 1), ops })))
  const components = [{ entityType: 'user', matchType: 0, match: 'User1' }]
  const { entries } = describeQuotas(image, { components, strict: false })
  expect(entries.map(({ entity }) => entity.length)).toEqual([1, 2])
  expect(entries[0].values.map(({ key }) => key)).toEqual(keys)
})

describe('AlterClientQuotas', () => {
  it.each([
    [{}, PRODUCE, 1, 'Invalid empty client quota entity'],
    [{ x: 'a' }, PRODUCE, 1, 'Unhandled client quota entity type: x'],
    [{ user: '' }, PRODUCE, 1, 'Empty user not supported'],
    [{ user: 'a', ip: '192.0.2.1' }, PRODUCE, 1, 'Invalid quota entity combination'],
    [{ ip: '192.0.2.1' }, PRODUCE, 1, `Invalid configuration key ${PRODUCE}`],
    [{ ip: '1:2:3' }, CONNECT, 1, '1:2:3 is not a valid IP'],
    [{ ip: '::1' }, CONNECT, 1.5, `${CONNECT} cannot be a fractional value.`],
    [{ ip: '::1' }, CONNECT, 3e9, `Proposed value for ${CONNECT} is too large for an INT.`],
    [{ ip: null }, CONNECT, 0, `Quota ${CONNECT} must be greater than 0`],
    [{ user: 'a' }, CONNECT, 1, `Invalid configuration key ${CONNECT}`],
    [{ user: 'a' }, PRODUCE, 1e19, `Proposed value for ${PRODUCE} is too large for a LONG.`],
    [{ user: 'a' }, PRODUCE, Number.NaN, 'must be greater than 0'],
    [{ user: 'a' }, 'request_percentage', Number.POSITIVE_INFINITY, 'too large'],
  ])('refuses %j with %s=%d', (entity, key, value, message) => {
    expect(decide([entry(entity, key, value)])).toMatchObject({
      records: [],
      reply: { entries: [{ errorCode: 42, errorMessage: expect.stringContaining(message) }] },
    })
  })

  it('refuses a repeated entity, and executes the others', () => {
    const { records, reply } = decide(['a', 'a', 'b'].map((user) => entry({ user }, PRODUCE, 1)))
    expect(reply.entries.map(({ errorMessage }) => errorMessage)).toEqual([
      'Ignoring duplicate entity ClientQuotaEntity(entries={user=a})',
      null,
    ])
    expect(records).toHaveLength(1)
  })

  it('writes nothing to validate, to repeat a value or to remove a missing one', () => {
    const set = entry({ user: 'a' }, PRODUCE, 1)
    expect(decide([set], emptyImage, true).records).toEqual([])
    expect(decide([set], imageWith(set)).records).toEqual([])
    expect(decide([entry({ user: 'a' }, 'x', 0, true)]).records).toEqual([])
  })
})

describe('DescribeClientQuotas', () => {
  const image = imageWith(
    entry({ user: 'a' }, PRODUCE, 1),
    entry({ user: 'a', 'client-id': null }, PRODUCE, 2),
    entry({ user: null }, PRODUCE, 3),
  )
  const find = (filter, strict = false) =>
    describeQuotas(image, {
      components: filter.map(([entityType, matchType, match]) => ({ entityType, matchType, match })),
      strict,
    })

  it.each([
    [[], false, [1, 2, 3]],
    [[], true, []],
    [[['user', 0, 'a']], false, [1, 2]],
    [[['user', 0, 'a']], true, [1]],
    [[['user', 1, null]], false, [3]],
    [[['client-id', 2, null]], false, [2]],
  ])('matches %j, strict: %s', (filter, strict, values) => {
    expect(
      find(filter, strict)
        .entries.map((found) => found.values[0].value)
        .sort(),
    ).toEqual(values)
  })

  it.each([
    [[['x', 0, 'a']], 35, 'Unsupported entity type x'],
    [[['user', 0, null]], 42, 'Request specified MATCH_TYPE_EXACT, but set match string to null.'],
    [[['user', 1, 'a']], 42, 'Request specified MATCH_TYPE_DEFAULT, but also specified a match string.'],
    [[['user', 5, null]], 42, 'Unknown match type 5'],
  ])('refuses %j', (filter, errorCode, errorMessage) => {
    expect(find(filter)).toMatchObject({ errorCode, errorMessage, entries: null })
  })
})

describe('the quota of a client', () => {
  const byPrecedence = [
    { user: 'u', 'client-id': 'c' },
    { user: 'u', 'client-id': null },
    { user: 'u' },
    { user: null, 'client-id': 'c' },
    { user: null, 'client-id': null },
    { user: null },
    { 'client-id': 'c' },
    { 'client-id': null },
  ].map((entity, index) => entry(entity, PRODUCE, index + 1))

  it.each(byPrecedence.map((_, index) => index))(
    'is the most specific of the entities from %i on',
    (first) => {
      const { quotas } = imageWith(...byPrecedence.slice(first))
      expect(clientQuota(quotas, PRODUCE, 'User:u', 'c').perSecond).toBe(first + 1)
      expect(clientQuota(quotas, 'consumer_byte_rate', 'User:u', 'c')).toBeNull()
    },
  )

  it("is shared by a user's client ids, but not by the users of a default", () => {
    const { quotas } = imageWith(entry({ user: null }, PRODUCE, 1))
    const bucket = (principal, clientId) => clientQuota(quotas, PRODUCE, principal, clientId).bucket
    expect(bucket('User:a', 'x')).toBe(bucket('User:a', null))
    expect(bucket('User:a', 'x')).not.toBe(bucket('User:b', 'x'))
  })

  it('matches any spelling of an address', () => {
    expect([...connectionRates(imageWith(entry({ ip: '0:0:0:0:0:0:0:1' }, CONNECT, 5)).quotas)]).toEqual([
      ['::1', 5],
    ])
  })
})

describe('TokenBuckets', () => {
  it.each([1, 8])('holds %i connections that obey their throttle times to the rate', (connections) => {
    const buckets = new TokenBuckets(10)
    const quota = { bucket: 'b', perSecond: 1_000 }
    const readyMs = Array(connections).fill(0)
    let sent = 0
    for (let nowMs = 0; nowMs < 600_000; nowMs = Math.min(...readyMs)) {
      readyMs[readyMs.indexOf(nowMs)] = nowMs + 1 + buckets.charge(quota, 300, nowMs)
      sent += 300
    }
    expect(sent / 610).toBeCloseTo(1_000, -1)
  })

  it('saves no more than the burst', () => {
    const buckets = new TokenBuckets(10)
    const quota = { bucket: 'b', perSecond: 1_000 }
    buckets.charge(quota, 1, 0)
    expect(buckets.charge(quota, 12_000, 3_600_000)).toBe(2_000)
  })

  it('stays bounded when clients invent names', () => {
    const buckets = new TokenBuckets(10)
    for (let name = 0; name < 3 * coordinationLimits.quotaBucketsMax; name++)
      buckets.charge({ bucket: String(name), perSecond: 1 }, 100, 0)
    expect(buckets.size).toBeLessThanOrEqual(coordinationLimits.quotaBucketsMax)
  })
})
