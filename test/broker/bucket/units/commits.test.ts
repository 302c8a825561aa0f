/** How the bucket's state is committed, and what health reports say about it. */
import { beforeEach, describe, expect, it } from 'vitest'
import {
  commitBucket,
  publishEntries,
  raiseConflict,
} from '../../../../src/broker/object-store/bucket-commits.ts'
import { isRetryable } from '../../../../src/broker/object-store/errors.ts'
import { deletedGenerations } from '../../../../src/coordination/object-store/bucket-state.ts'
import {
  bucketWarnings,
  damagedPointsProblem,
} from '../../../../src/coordination/object-store/bucket-status.ts'
import { decideUpdateBucket } from '../../../../src/coordination/object-store/update-bucket.ts'
import { isTieringEnabled, tierOwnerOf } from '../../../../src/coordination/tiering/tier-state.ts'
import { errorCode } from '../../../../src/protocol/errors.ts'
import { watch } from '../../../support/manual-clock.ts'
import { Bucket, CONFLICT, OWNER, TOPIC, times } from './support.ts'

let bucket: Bucket
beforeEach(() => {
  bucket = new Bucket()
})
const commit = (changes) => commitBucket(bucket.services, changes)

describe('a commit', () => {
  it.each([
    [1_000, [], ['1000+1']],
    [1_001, [], ['1000+0', '1+1']],
    [1_001, [{}], ['1001+1']],
  ])('of %i states with the new topics %j sends its entry last: %j', async (count, topics, parts) => {
    const { call } = bucket.services.controller
    call.mockResolvedValue({ errorCode: errorCode.NONE })
    await commit({ tiers: times(count, Object), topics, entries: { conflict: null } })
    expect(call.mock.calls.map(([, , { tiers, entries }]) => `${tiers.length}+${entries.length}`)).toEqual(
      parts,
    )
  })

  it.each([
    [1, 'resolved'],
    [0, 'rejected'],
  ])('without changes still waits 5 s for the image, and at offset %i is %s', async (offset, state) => {
    bucket.quorum.appliedOffset = 0
    const outcome = watch(commit({}))
    await bucket.clock.advance(5_000)
    expect(outcome.state).toBe('pending')
    bucket.quorum.appliedOffset = offset
    await bucket.clock.advance(10)
    expect(outcome.state).toBe(state)
  })

  it.each([
    ['INVALID_UPDATE_VERSION', true],
    ['INVALID_REQUEST', false],
  ])('that fails with %s is retryable: %s', async (name, expected) => {
    bucket.services.controller.call.mockResolvedValue({ errorCode: errorCode[name] })
    expect(await commit({}).catch(isRetryable)).toBe(expected)
  })

  it('is skipped if the image has the entries', async () => {
    const publish = () => publishEntries(bucket.services, { conflict: CONFLICT, damage: null })
    expect([await publish(), await publish(), bucket.requests.length]).toEqual([true, false, 1])
  })

  it('of a conflict needs no leadership, happens once, and never hides a live writer', async () => {
    bucket.services.config.nodeId = 2
    for (const [key, kind] of [
      'unknown-history',
      'unknown-history',
      'other-writer',
      'unknown-history',
    ].entries())
      await raiseConflict(bucket.services, { kind, key })
    expect(bucket.entry('conflict')).toEqual({ kind: 'other-writer', key: 2 })
    expect(bucket.log.error.mock.calls.flat()).toEqual(
      [/newer history/, /Another writer/].map((text) => expect.stringMatching(text)),
    )
  })
})

describe('the controller', () => {
  const empty = {
    leaderId: 1,
    expected: [],
    ownerId: null,
    topics: [],
    tiers: [],
    deletions: [],
    entries: [],
  }
  const decide = (fields) => decideUpdateBucket(bucket.quorum.image, { ...empty, ...fields }, {}, 10)

  it.each([
    ['a deposed leader', { leaderId: 0 }, 'INVALID_UPDATE_VERSION'],
    ['an outdated entry', { expected: [{ name: 'writers', value: '{}' }] }, 'INVALID_UPDATE_VERSION'],
    ['a new prefix while the old one has records', { ownerId: 'new' }, 'INVALID_UPDATE_VERSION'],
    ['a topic id that is taken', { topics: [{ id: TOPIC }] }, 'INVALID_UPDATE_VERSION'],
    ['an illegal topic name', { topics: [{ id: 'new', name: 'a b' }] }, 'INVALID_TOPIC_EXCEPTION'],
  ])('writes nothing for %s', async (_, fields, code) => {
    await bucket.addSegments()
    expect(decide(fields)).toMatchObject({ records: [], reply: { errorCode: errorCode[code] } })
  })

  it('returns the offset after its records', () => {
    expect(decide({ entries: [{ name: 'damage', value: null }] }).reply.endOffset).toBe(11)
  })

  it('replaces an unused prefix, and keeps a deletion until its revision is -1', async () => {
    await commit({
      ownerId: 'new',
      deletions: [
        { name: 'a', revision: 0 },
        { name: 'b', revision: -1 },
      ],
    })
    expect([tierOwnerOf(bucket.quorum.image), ...deletedGenerations(bucket.quorum.image)]).toEqual([
      'new',
      ['a', 0],
    ])
  })

  it.each([
    ['raises the revision of the current generation', 0, 0, 6, [6, false]],
    ['never lowers a revision', 3, 3, 4, [5, false]],
    ['skips a generation that has ended', 3, 0, 6, [5, false]],
    ['enables tiering for an adoption', 3, -1, 6, [6, true]],
  ])('%s', async (_, current, generation, revision, expected) => {
    bucket.setTier({ generation: current, revision: 5 })
    await commit({
      tiers: [{ topicId: TOPIC, partition: 0, generation, fields: JSON.stringify({ revision }) }],
    })
    expect([bucket.tier().revision, isTieringEnabled(bucket.quorum.image, 'orders')]).toEqual(expected)
  })
})

describe('a health report', () => {
  it.each([
    [{}, null, ['Marks.', 'Deletions.']],
    [{ stop: {} }, OWNER, ['Marks.']],
    [{ stop: {} }, null, []],
    [{ backupId: null }, null, []],
  ])('shows failures only while their writer is on (%#)', (state, ownerId, endings) => {
    bucket.setEntry('markFailure', 'Marks.')
    bucket.setEntry('deleteFailure', 'Deletions')
    bucket.setBackup(state)
    bucket.setOwner(ownerId)
    expect(bucketWarnings(bucket.quorum.image).map((text) => text.split(' ').at(-1))).toEqual(endings)
  })

  it.each([
    [0, 1],
    [1, 0],
  ])('tells %i damaged points from %i damaged partitions', (pointCount, partitionCount) => {
    bucket.setEntry('damage', { pointCount, partitionCount })
    expect(damagedPointsProblem(bucket.quorum.image) !== null).toBe(pointCount > 0)
    expect(bucketWarnings(bucket.quorum.image)).toHaveLength(partitionCount)
  })
})
