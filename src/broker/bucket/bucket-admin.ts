/** Executes `sluice bucket` on the backup leader: the decisions about objects that the cluster does not take by itself. */

import { assert } from '../../common/assert.ts'
import { partitionKey } from '../../common/partitions.ts'
import { bucketEntry } from '../../coordination/object-store/bucket-state.ts'
import { conflictText } from '../../coordination/object-store/bucket-status.ts'
import { withLostRanges } from '../../coordination/tiering/segment-needs.ts'
import { tieredPartitions, tierStateOf } from '../../coordination/tiering/tier-state.ts'
import { errorCode } from '../../protocol/errors.ts'
import {
  bucketAction,
  type ManageBucketRequest,
  type ManageBucketResponse,
} from '../../protocol/extensions/bucket.ts'
import type { TierObject } from '../../protocol/stored/tier.ts'
import { commitBucket } from '../object-store/bucket-commits.ts'
import { BackupError, failureResponse, RetryableBackupError } from '../object-store/errors.ts'
import { SILENT_INTERVALS } from '../object-store/stored-marks.ts'
import { deleteWhile } from '../object-store/writer-guard.ts'
import type { DamageReport, UnreadableRange } from './damage-report.ts'
import type { BucketEnvironment } from './environment.ts'
import { findPrefixes, type Prefix, type Role } from './prefixes.ts'
import { adoptAsTopic } from './topic-adoption.ts'
import type { Verifier } from './verifier.ts'

type Result = Partial<ManageBucketResponse>

const DELETE_MS_MAX = 60_000
const LISTED_OBJECTS_MAX = 1_000
/** They are a part of one config value. */
const LOST_RANGES_MAX = 500

const PROTECTED_ROLES: Readonly<Partial<Record<Role, string>>> = {
  live: 'This cluster writes there. To give up its backup, set backup.enable=false first',
  running: 'Another cluster writes there. Stop it, and try again in a few minutes',
  needed: 'A topic or a restore point needs its objects, or the new backup has no complete point yet',
}

const invalid = (message: string): Error => new BackupError(errorCode.INVALID_REQUEST, message)

function describeDirectories(objects: readonly TierObject[]): ManageBucketResponse['unknown'] {
  return Array.from(
    Map.groupBy(objects, ({ directory }) => directory),
    ([directory, listed]) => {
      const { topicId, partition } = listed[0] as TierObject
      const toOffset = listed.reduce((max, { endOffset }) => Math.max(max, endOffset), 0)
      const fromOffset = listed.reduce(
        (min, one) => (one.isManifest ? min : Math.min(min, one.baseOffset)),
        toOffset,
      )
      return { topic: null, topicId, partition, fromOffset, toOffset, directory, objectCount: listed.length }
    },
  )
}

function describeDamage({ objects, unreadable, unacceptedPointIds }: DamageReport): Result {
  return {
    damagedCount: objects.length,
    damagedObjects: objects.slice(0, LISTED_OBJECTS_MAX),
    unreadable: unreadable.map((range) => ({ ...range, topic: null })),
    damagedPointIds: unacceptedPointIds,
  }
}

function describePrefix({ prefix, role, keys }: Prefix): ManageBucketResponse['prefixes'][number] {
  return { prefix, role, objectCount: keys.length }
}

export class BucketAdmin {
  readonly #env: BucketEnvironment
  readonly #verifier: Verifier
  #isBusy = false

  constructor(env: BucketEnvironment, verifier: Verifier) {
    this.#env = env
    this.#verifier = verifier
  }

  /** Never rejects. Each request holds a listing of the bucket in memory, so only one runs at a time. */
  async serve(request: ManageBucketRequest): Promise<Result> {
    const { services, backups } = this.#env
    if (this.#isBusy)
      return failureResponse(new RetryableBackupError('Another request is examining the bucket'))
    const conflict = bucketEntry(services.quorum.image, 'conflict')
    const verifiedMs = bucketEntry(services.quorum.image, 'verification')?.verifiedMs ?? -1

    this.#isBusy = true
    const result = await this.#execute(request).catch(failureResponse)
    this.#isBusy = false
    return {
      url: backups.store.objects.url,
      conflict: conflict && conflictText(conflict),
      verifiedMs,
      ...result,
    }
  }

  async #execute(request: ManageBucketRequest): Promise<Result> {
    const { action, prefix, validateOnly } = request
    switch (action) {
      case bucketAction.status:
        return {
          prefixes: (await findPrefixes(this.#env)).map(describePrefix),
          ...(await this.#discardUnknown(true)),
          ...describeDamage(await this.#findDamage()),
        }
      case bucketAction.discard:
        return await (prefix === null
          ? this.#discardUnknown(validateOnly)
          : this.#discardPrefix(prefix, validateOnly))
      case bucketAction.adopt:
        return await this.#adopt(request)
      case bucketAction.acceptLoss:
        return await this.#acceptLoss(validateOnly)
      case bucketAction.revokeLoss:
        return await this.#revokeLoss()
      default:
        throw invalid(`The action ${action} is unknown`)
    }
  }

  async #findDamage(): Promise<DamageReport> {
    await this.#verifier.tracker.findMissing()
    return await this.#verifier.tracker.publish()
  }

  /** During a conflict, nothing tells this cluster's uncommitted uploads from the other history's, so they are among them. */
  async #findUnknown(): Promise<{
    listed: TierObject[]
    unknown: TierObject[]
    held: TierObject[]
    expiredCount: number
  }> {
    const { services, tiering } = this.#env
    if (tiering === null) return { listed: [], unknown: [], held: [], expiredCount: 0 }
    const hasConflict = bucketEntry(services.quorum.image, 'conflict') !== null
    const listed = await tiering.accounts.list()
    const { image, unknown, foreign, pending, held, expired } = await tiering.accounts.examine(
      listed,
      !hasConflict,
    )
    const undecided = pending.filter(
      ({ topicId, partition }) => hasConflict && !tierStateOf(image, topicId, partition)?.isUnsure,
    )
    return { listed, held, unknown: [...unknown, ...foreign, ...undecided], expiredCount: expired.length }
  }

  async #discardUnknown(validateOnly: boolean): Promise<Result> {
    const { services, backups, tiering } = this.#env
    const { guard } = backups
    const { listed, unknown, held, expiredCount } = await this.#findUnknown()
    const result = { unknown: describeDirectories(unknown), held: describeDirectories(held), expiredCount }
    if (validateOnly || (unknown.length === 0 && bucketEntry(services.quorum.image, 'conflict') === null))
      return result
    this.#checkAlone()

    // An upload of this cluster that is among them must never commit, so each state moves past their revisions first.
    const ascending = unknown.toSorted((a, b) => a.revision - b.revision)
    const newest = new Map(ascending.map((object) => [object.directory, object])).values()
    const tiers = Array.from(newest, (object) => ({
      ...object,
      fields: JSON.stringify({ revision: object.revision }),
    }))
    await commitBucket(services, { tiers })

    const settled = await tiering?.accounts.examine(listed, false)
    const given = new Set(unknown.map(({ key }) => key))
    const objects = [...(settled?.unknown ?? []), ...(settled?.foreign ?? [])].filter(({ key }) =>
      given.has(key),
    )
    for (const { key, topicId, partition } of objects)
      assert(
        key !== tierStateOf(services.quorum.image, topicId, partition)?.manifestKey,
        'the current manifest is not discarded',
      )
    const isComplete = await this.#delete(
      objects.map(({ key }) => key),
      () => guard.isAlone,
    )
    if (isComplete) await guard.resolve()
    return { ...result, isComplete }
  }

  #checkAlone(): void {
    const { guard } = this.#env.backups
    const seconds = Math.ceil(((SILENT_INTERVALS + 2) * guard.intervalMs) / 1_000)
    if (!guard.isAlone)
      throw invalid(
        `Another writer may still use these objects. Stop it, and try again when this cluster has been alone for ${seconds} s`,
      )
  }

  async #discardPrefix(name: string, validateOnly: boolean): Promise<Result> {
    const found = (await findPrefixes(this.#env)).find(
      ({ prefix }) => prefix === name || prefix === `${name}/`,
    )
    if (found === undefined)
      throw new BackupError(
        errorCode.RESOURCE_NOT_FOUND,
        'The bucket has no such prefix. `sluice bucket status` lists them',
      )
    const reason = PROTECTED_ROLES[found.role]
    if (reason !== undefined) throw invalid(`${found.prefix} cannot be discarded. ${reason}`)

    const id = found.prefix.split('/').at(-2) as string
    for (const key of found.keys) assert(key.includes(`/${id}/`), 'only the named prefix is discarded')
    const isComplete = validateOnly || (await this.#delete(found.keys, () => true))
    return { prefixes: [describePrefix(found)], isComplete }
  }

  async #delete(keys: readonly string[], mayContinue: () => boolean): Promise<boolean> {
    const { services, backups } = this.#env
    const { clock, log } = services.world
    const deadlineMs = clock.monotonicMs() + DELETE_MS_MAX
    if (keys.length > 0)
      log.warn(`Deleting ${keys.length} objects that an operator has given up, such as ${keys[0]}`)
    const remove = (key: string): Promise<void> => backups.store.objects.delete(key)
    return await deleteWhile(keys, remove, () => mayContinue() && clock.monotonicMs() < deadlineMs)
  }

  async #adopt(request: ManageBucketRequest): Promise<Result> {
    const { listed, unknown, held } = await this.#findUnknown()
    const { objects, isComplete } = await adoptAsTopic(this.#env, request, listed, [...unknown, ...held])
    return { unknown: describeDirectories(objects), isComplete }
  }

  /** For objects that were put back. The verification reports the others again. */
  async #revokeLoss(): Promise<Result> {
    const { services } = this.#env
    const fields = JSON.stringify({ lostRanges: [] })
    const tiers = [...tieredPartitions(services.quorum.image)]
      .filter(({ state }) => state.lostRanges !== undefined)
      .map(({ state, ...id }) => ({ ...id, generation: state.generation, fields }))
    await commitBucket(services, { tiers, entries: { acceptedPoints: null } })
    return describeDamage(await this.#findDamage())
  }

  /** Deletes nothing. Consumers skip the unreadable segments, and the damaged points no longer fail the status. */
  async #acceptLoss(validateOnly: boolean): Promise<Result> {
    const { services, backups, tiering } = this.#env
    const { tracker } = this.#verifier
    const references = await tracker.findMissing()
    if (!validateOnly) {
      // The operator confirms that this is the right bucket, even if it is empty.
      await tiering?.owner.restoreMarker()
      await tracker.repairSegments(references)
    }
    const found = await tracker.publish()
    const unreadable = found.unreadable.filter(({ isLost }) => isLost)
    if (validateOnly) return describeDamage({ ...found, unreadable })

    const tiers = Array.from(Map.groupBy(unreadable, partitionKey).values(), (ranges) => {
      const { topicId, partition, state } = ranges[0] as UnreadableRange
      const lostRanges = withLostRanges(
        state,
        ranges.map(({ fromOffset, toOffset }) => [fromOffset, toOffset]),
      )
      if (lostRanges.length > LOST_RANGES_MAX)
        throw invalid(
          `A partition can skip at most ${LOST_RANGES_MAX} ranges. Give up the oldest with \`sluice topic delete-records\``,
        )
      return { topicId, partition, generation: state.generation, fields: JSON.stringify({ lostRanges }) }
    })
    await commitBucket(services, { tiers })

    // A point that was being taken meanwhile still has the old states.
    await commitBucket(services, { entries: { acceptedPoints: (await tracker.publish()).points } })
    if ((await tracker.publish()).needsNewPoint) backups.leader.renewPoint()
    services.world.log.warn(
      `An operator has given up ${unreadable.length} tiered segments and accepted ${found.unacceptedPointIds.length} damaged restore points`,
    )
    return describeDamage({ ...found, unreadable })
  }
}
