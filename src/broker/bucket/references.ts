/** Finds every object that the cluster's tiered partitions and restore points need. */
import { backupStateOf } from '../../coordination/backup/backup-state.ts'
import { refersTo } from '../../coordination/backup/point-retention.ts'
import { coveringStates, needsSegment } from '../../coordination/tiering/segment-needs.ts'
import {
  type TieredPartition,
  type TierState,
  tieredPartitions,
} from '../../coordination/tiering/tier-state.ts'
import type { Pack } from '../../protocol/stored/backup.ts'
import { type RemoteSegment, tierKeys } from '../../protocol/stored/tier.ts'
import { nextTurn } from '../../runtime/scheduling/waiting.ts'
import { backupKeys } from '../../storage/backup/backup-store.ts'
import { nullIfLost } from '../../storage/object-store/blocks.ts'
import { fetchSegments, isPlaceholder } from '../../storage/tiering/manifest-rebuild.ts'
import { TierStore } from '../../storage/tiering/tier-store.ts'
import type { HeldBackup, HeldPoint } from '../backup/holdings.ts'
import type { BucketEnvironment, Pace } from './environment.ts'

/** Without a point, it is the partition's current state. */
export interface TierUser extends TieredPartition {
  readonly point?: HeldPoint
}

export type Reference =
  | { readonly kind: 'catalog' }
  | { readonly kind: 'point'; readonly point: HeldPoint }
  | { readonly kind: 'pack'; readonly backup: HeldBackup; readonly pack: Pack }
  | { readonly kind: 'manifest'; readonly users: readonly TierUser[] }
  /** `users` are all states of the partition whose manifests may list the segment. */
  | { readonly kind: 'segment'; readonly segment: RemoteSegment; readonly users: readonly TierUser[] }

export interface References {
  readonly points: readonly HeldPoint[]
  readonly byKey: ReadonlyMap<string, Reference>
}

export function tierUsersOf(reference: Reference): readonly TierUser[] {
  if (reference.kind === 'manifest') return reference.users
  return reference.kind === 'segment'
    ? reference.users.filter(({ state }) => needsSegment(state, reference.segment))
    : []
}

/** The points that do not restore completely without the object. */
export function pointsOf(reference: Reference): HeldPoint[] {
  if (reference.kind === 'point') return [reference.point]
  if (reference.kind === 'pack')
    return reference.backup.points.filter((point) => refersTo(point, reference.pack))
  return tierUsersOf(reference).flatMap(({ point }) => point ?? [])
}

export class ReferenceFinder {
  readonly #env: BucketEnvironment
  readonly #pace: Pace
  /** By manifest key, with the start offset from which a rebuilt list is complete. */
  readonly #manifests = new Map<
    string,
    { readonly startOffset: number; readonly segments: RemoteSegment[] }
  >()

  constructor(env: BucketEnvironment, pace: Pace) {
    this.#env = env
    this.#pace = pace
  }

  async find(): Promise<References> {
    const { services, backups } = this.#env
    const held = await backups.holdings.fetchBackups()
    const pins = await backups.holdings.fetchPins(held)
    const byKey = new Map<string, Reference>()
    for (const backup of held) {
      const { backupId, catalogKey, points, packs } = backup
      if (catalogKey) byKey.set(catalogKey, { kind: 'catalog' })
      for (const point of points)
        byKey.set(backupKeys.manifest(backupId, point.manifestId), { kind: 'point', point })
      for (const pack of packs) byKey.set(backupKeys.pack(backupId, pack.id), { kind: 'pack', backup, pack })
    }

    const { image } = services.quorum
    const live = [...tieredPartitions(image)].filter(
      ({ topicId, state }) => image.topics.has(topicId) && !state.isUnsure,
    )
    const users: TierUser[] = [...pins, ...live].filter(({ state }) => state.manifestKey !== null)
    for (const [key, sharing] of Map.groupBy(users, ({ state }) => state.manifestKey as string))
      byKey.set(key, { kind: 'manifest', users: sharing })

    // The states of one directory and backup are of one history, so their manifests agree where they overlap.
    const { backupId } = backupStateOf(image)
    const historyOf = ({ state, point }: TierUser): string =>
      `${state.manifestKey?.replace(/[^/]+$/, '')}${point?.backupId ?? backupId}/${state.spliceCount ?? 0}`
    const unread = new Set(this.#manifests.keys())
    for (const related of Map.groupBy(users, historyOf).values()) {
      const states = coveringStates(related.map(({ state }) => state))
      for (const { manifestKey } of states) unread.delete(manifestKey as string)
      await this.#addSegments(byKey, states, related)
      await nextTurn(services.world.clock)
    }
    for (const key of unread) this.#manifests.delete(key)
    return { points: held.flatMap(({ points }) => points), byKey }
  }

  /** Null if the manifest is lost, and cannot be rebuilt. */
  async fetchSegments(state: TierState): Promise<RemoteSegment[] | null> {
    const { services, backups } = this.#env
    const key = state.manifestKey as string
    const known = this.#manifests.get(key)
    if (known !== undefined && known.startOffset <= state.startOffset) return known.segments

    await this.#pace(1, 0)
    const nowMs = services.world.calendar.wallMs()
    const segments = await fetchSegments(new TierStore(backups.store), state, nowMs).catch(nullIfLost)
    if (segments?.some(isPlaceholder) === false)
      this.#manifests.set(key, { startOffset: state.startOffset, segments })
    return segments
  }

  async #addSegments(
    byKey: Map<string, Reference>,
    states: readonly TierState[],
    related: readonly TierUser[],
  ): Promise<void> {
    const segments = new Map<string, RemoteSegment>()
    for (const state of states)
      for (const segment of (await this.fetchSegments(state)) ?? [])
        segments.set(tierKeys.segment(segment), segment)

    for (const [key, segment] of segments) {
      if (!related.some(({ state }) => needsSegment(state, segment))) continue
      const known = byKey.get(key)
      const users = known?.kind === 'segment' ? [...known.users, ...related] : related
      byKey.set(key, { kind: 'segment', segment, users })
    }
  }
}
