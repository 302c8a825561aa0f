/** UpdateFeatures finalizes supported levels atomically. */
import { describe, expect, it } from 'vitest'
import { decideRegisterBroker } from '../../../../src/coordination/metadata/decide/register-broker.ts'
import {
  decideUpdateFeatures,
  type VoterFeatures,
} from '../../../../src/coordination/metadata/decide/update-features.ts'
import type { MetadataImage } from '../../../../src/coordination/metadata/image/image.ts'
import { applied, CLUSTER_ID, cluster, node, registration, uuid, withoutEligible } from '../support.ts'

const image = cluster(null)
const context = { ...node, apiVersion: 2, kraftVersion: 1 }
const update = (feature: string, maxVersionLevel: number, upgradeType = 1, allowDowngrade = false) => ({
  feature,
  maxVersionLevel,
  upgradeType,
  allowDowngrade,
})

function send(updates: readonly ReturnType<typeof update>[], validateOnly = false, version = 2) {
  return decideUpdateFeatures(
    image,
    { timeoutMs: 0, featureUpdates: updates, validateOnly },
    { ...context, nodeId: 2, apiVersion: version },
  )
}

describe('UpdateFeatures', () => {
  it('rejects a level that a registered broker does not support', () => {
    const old = registration(2, 2)
    const features = old.features.filter(({ name }) => name !== 'eligible.leader.replicas.version')
    const registering = {
      clusterId: CLUSTER_ID,
      nextOffset: 2n,
      hasLiveSession: false,
      relaxesFlushing: false,
      ...node,
    }
    const off = withoutEligible(image)
    const joined = applied(off, decideRegisterBroker(off, { ...old, features }, registering).records)
    const featureUpdates = [update('eligible.leader.replicas.version', 1)]
    const { reply } = decideUpdateFeatures(
      joined,
      { timeoutMs: 0, featureUpdates, validateOnly: false },
      context,
    )
    expect(reply.errorMessage).toContain('Broker 2 only supports versions 0-0')
  })

  it.each([
    ['a level above the supported range', [update('group.version', 99)]],
    ['an unknown feature', [update('no.such', 1)]],
    ['a lower kraft.version', [update('kraft.version', 0, 2)]],
    ['a lower metadata.version', [update('metadata.version', 20, 3)]],
    ['one invalid update among valid ones', [update('metadata.version', 30), update('group.version', 99)]],
  ])('rejects %s', (_, updates) => {
    const { records, reply } = send(updates)
    expect([reply.errorCode, records]).toEqual([95, []])
  })

  it.each([
    [
      update('metadata.version', 99),
      'Invalid update version 99 for feature metadata.version. Local controller 2 only supports versions 7-30',
    ],
    [
      update('no.such', 1),
      'Invalid update version 1 for feature no.such. Local controller 2 does not support this feature.',
    ],
    [
      update('metadata.version', 29),
      "Invalid update version 29 for feature metadata.version. Can't downgrade the version of this feature without setting the upgrade type to either safe or unsafe downgrade.",
    ],
    [
      update('kraft.version', 0, 2),
      "Invalid update version 0 for feature kraft.version. Can't downgrade the version of this feature.",
    ],
    [
      update('metadata.version', 25, 2),
      'Unsupported metadata.version downgrade from 30 to 25. Refusing to perform the requested downgrade because it might delete metadata information.',
    ],
  ])("returns Kafka's error messages", (one, why) => {
    expect(send([one]).reply.errorMessage).toBe(
      `The update failed for all features since the following feature had an error: ${why}`,
    )
  })

  it('rejects a duplicate feature', () => {
    expect(send([update('metadata.version', 30), update('metadata.version', 30)]).reply.errorCode).toBe(42)
  })

  it('writes nothing for an unchanged level, and returns results by API version', () => {
    const { records, reply } = send([update('metadata.version', 30)], false, 1)
    expect([reply.errorCode, records]).toEqual([0, []])
    expect(reply.results).toEqual([{ feature: 'metadata.version', errorCode: 0, errorMessage: null }])
    expect(send([update('metadata.version', 30)]).reply).not.toHaveProperty('results')
  })

  it('accepts the current kraft.version among other features, and writes no record for it', () => {
    const release = [update('kraft.version', 1), update('eligible.leader.replicas.version', 1)]
    expect(send(release)).toMatchObject({ records: [], reply: { errorCode: 0 } })
    const featureUpdates = [update('kraft.version', 1)]
    const request = { timeoutMs: 0, featureUpdates, validateOnly: false }
    const { records, reply } = decideUpdateFeatures(image, request, { ...context, kraftVersion: 0 })
    expect([reply.errorCode, records]).toEqual([95, []])
  })

  it('upgrades a feature on a cluster from an older version', () => {
    const older = applied(image, [
      { type: 'FeatureLevelRecord', value: { name: 'metadata.version', featureLevel: 25 } },
    ])
    const request = { timeoutMs: 0, featureUpdates: [update('metadata.version', 30)], validateOnly: false }
    expect(decideUpdateFeatures(older, request, context).records).toEqual([
      { type: 'FeatureLevelRecord', value: { name: 'metadata.version', featureLevel: 30 } },
    ])
    expect(decideUpdateFeatures(older, { ...request, validateOnly: true }, context).records).toEqual([])
  })
})

describe('UpdateFeatures during a rolling upgrade', () => {
  const ELR = 'eligible.leader.replicas.version'
  const atLevel = (before: MetadataImage, name: string, featureLevel: number) =>
    applied(before, [{ type: 'FeatureLevelRecord', value: { name, featureLevel } }])
  const decide = (
    before: MetadataImage,
    featureUpdates: ReturnType<typeof update>[],
    voters: VoterFeatures[] = [],
  ) =>
    decideUpdateFeatures(
      before,
      { timeoutMs: 0, featureUpdates, validateOnly: false },
      { ...context, otherVoters: () => voters },
    )
  const off = withoutEligible(cluster(null, null))

  it.each([
    ['does not support the level', { id: 7, features: [] }, 'Controller 7 only supports versions 0-0'],
    ['was rolled back and has not registered again', { id: 2, features: [] }, 'Controller 2 only supports'],
    ['is down and is not a broker', { id: 7, features: null }, 'Controller 7 is not connected'],
  ])('names a voter that %s', (_, voter, message) => {
    const { records, reply } = decide(off, [update(ELR, 1)], [voter])
    expect(reply.errorMessage).toContain(message)
    expect(records).toEqual([])
  })

  it('uses the registration of a voter that is down', () => {
    const { records } = decide(off, [update(ELR, 1)], [{ id: 2, features: null }])
    expect(applied(off, records).features.get(ELR)).toBe(1)
  })

  it('enables eligible leaders only at a metadata.version that can store them', () => {
    const old = atLevel(off, 'metadata.version', 22)
    expect(decide(old, [update(ELR, 1)]).reply.errorMessage).toContain('requires metadata.version 23')
    expect(decide(old, [update(ELR, 1), update('metadata.version', 23)]).reply.errorCode).toBe(0)
  })

  it('disables transactions only until __transaction_state exists', () => {
    const unused = atLevel(off, 'transaction.version', 2)
    const used = applied(unused, [
      { type: 'TopicRecord', value: { name: '__transaction_state', topicId: uuid(5) } },
    ])
    const disable = [update('transaction.version', 0, 3)]
    expect(decide(unused, disable).reply.errorCode).toBe(0)
    expect(decide(used, disable).reply.errorMessage).toContain('__transaction_state exists')
  })
})
