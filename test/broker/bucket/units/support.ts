/** One backup leader with a bucket in memory, a manual clock, and a controller that commits at once. */
import { vi } from 'vitest'
import { backupStateOf, backupStateRecord } from '../../../../src/coordination/backup/backup-state.ts'
import { apply } from '../../../../src/coordination/metadata/image/apply.ts'
import { emptyImage } from '../../../../src/coordination/metadata/image/image.ts'
import { bucketEntry, entryRecord } from '../../../../src/coordination/object-store/bucket-state.ts'
import { decideUpdateBucket } from '../../../../src/coordination/object-store/update-bucket.ts'
import {
  emptyTier,
  OWNER_CONFIG,
  tierRecord,
  tierStateOf,
  tierStateRecord,
  withManifest,
} from '../../../../src/coordination/tiering/tier-state.ts'
import { tierKeys } from '../../../../src/protocol/stored/tier.ts'
import { nodeRandom } from '../../../../src/runtime/node/random.ts'
import { BackupStore, backupKeys } from '../../../../src/storage/backup/backup-store.ts'
import { sealBlock } from '../../../../src/storage/object-store/blocks.ts'
import { TierStore } from '../../../../src/storage/tiering/tier-store.ts'
import { manualClock } from '../../../support/manual-clock.ts'

export const idOf = (name) => String(name).padEnd(22, 'A')
export const times = (length, make) => Array.from({ length }, (_, index) => make(index))
export const OWNER = idOf('owner')
export const TOPIC = idOf('topic')
export const INTERVAL_MS = 1_000
export const CONFLICT = { kind: 'unknown-history', key: 'k' }

export class Bucket {
  readonly clock = manualClock()
  readonly stored = new Map()
  readonly objects = {
    list: vi.fn(async (prefix) => [...this.stored.keys()].filter((key) => key.startsWith(prefix))),
    get: vi.fn(
      async (key, range) =>
        this.stored.get(key)?.subarray(range?.position, range && range.position + range.sizeBytes) ?? null,
    ),
    put: vi.fn(async (key, body) => void this.stored.set(key, Buffer.concat([body].flat()))),
    delete: vi.fn(async (key) => void this.stored.delete(key)),
  }
  readonly store = new BackupStore(this.objects, null)
  readonly log = { debug: vi.fn(), warn: vi.fn(), error: vi.fn() }
  readonly configs = {
    'backup.enable': true,
    'backup.interval.ms': INTERVAL_MS,
    'remote.log.manager.task.interval.ms': 5 * INTERVAL_MS,
    'object.store.verify.interval.ms': 30_000,
    'object.store.verify.requests.per.second': 1e9,
    'object.store.verify.bytes.per.second': 1e9,
  }
  readonly broker = { id: 1, fenced: false, rack: null, directories: [], features: [], endPoints: [] }
  readonly quorum = {
    appliedOffset: 1e9,
    image: {
      ...emptyImage,
      brokers: new Map([[1, this.broker]]),
      topics: new Map([[TOPIC, { name: 'orders', partitions: new Map() }]]),
      topicIds: new Map([['orders', TOPIC]]),
    },
  }
  readonly requests = []
  readonly services = {
    config: { nodeId: 1 },
    quorum: this.quorum,
    world: { clock: this.clock, calendar: this.clock, log: this.log, random: nodeRandom },
    settings: { number: (name) => this.configs[name], boolean: (name) => this.configs[name] },
    controller: { call: vi.fn(async (_command, _version, request) => this.#decide(request)) },
  }
  readonly backup = { backupId: 'own', catalogKey: null, points: [], packs: [] }
  readonly pins = []
  readonly guard = { intervalMs: INTERVAL_MS, isAlone: true, resolve: vi.fn() }
  readonly ledger = { backupId: 'own', copies: [], possiblePoints: [], dropPacks: vi.fn(), write: vi.fn() }
  readonly leader = { submit: (job) => job({ ledger: this.ledger }), renewPoint: vi.fn() }
  readonly owner = { id: OWNER, check: async () => OWNER, restoreMarker: vi.fn() }
  readonly env = {
    services: this.services,
    tiering: { owner: this.owner },
    backups: {
      store: this.store,
      guard: this.guard,
      leader: this.leader,
      holdings: {
        fetchBackups: async () => [this.backup],
        readBackups: async (isWanted) => (isWanted('other') ? [this.backup] : []),
        fetchPins: async (held) => held.flatMap(() => this.pins),
      },
    },
  }

  constructor() {
    this.setBackup({ backupId: 'own', newestPointMs: 1 })
    this.setOwner(OWNER)
  }

  entry = (name) => bucketEntry(this.quorum.image, name)
  tier = (partition = 0) => tierStateOf(this.quorum.image, TOPIC, partition)
  setEntry = (name, value) => this.#apply([entryRecord(name, value && JSON.stringify(value))])
  setOwner = (id) => this.#apply([tierRecord('', OWNER_CONFIG, id)])
  setBackup = (fields) =>
    this.#apply([backupStateRecord(JSON.stringify({ ...backupStateOf(this.quorum.image), ...fields }))])
  setTier = (fields, partition = 0) =>
    this.#apply([tierStateRecord(TOPIC, partition, { ...emptyTier(0), ...this.tier(partition), ...fields })])
  corrupt = (key) => this.stored.get(key).fill(7, 0, 4)

  /** Stores a valid object, and returns its size. */
  put(key) {
    this.stored.set(key, sealBlock(null, key, 0, [Buffer.from('content')]))
    return this.stored.get(key).length
  }

  addPack(id) {
    const key = backupKeys.pack('own', id)
    this.backup.packs.push({ id, sizeBytes: this.put(key), firstSequence: 0, endSequence: 9 })
    return key
  }

  addPoint(sequence) {
    this.backup.points.push({ id: `p${sequence}`, backupId: 'own', sequence, manifestId: sequence })
    this.put(backupKeys.manifest('own', sequence))
  }

  /** Tiers partition 0, with a segment of ten offsets under each owner's prefix. Returns their keys. */
  async addSegments(owners = [OWNER, OWNER]) {
    const segments = owners.map((owner, index) => {
      const name = {
        directory: tierKeys.directory(owner, TOPIC, 0, 0),
        revision: 1,
        id: idOf('s'),
        baseOffset: 10 * index,
        endOffset: 10 * index + 10,
      }
      const indexPosition = this.put(tierKeys.segment(name)) - 5
      return {
        ...name,
        indexPosition,
        indexBytes: 5,
        recordBytes: 1,
        maxTimestampMs: 1,
        arrivedMs: 1,
        leaderEpoch: 0,
      }
    })
    const key = tierKeys.manifest(segments.at(-1).directory, 1, idOf('m'))
    await new TierStore(this.store).writeManifest(key, segments)
    this.setTier(withManifest(emptyTier(0), 1, key, segments))
    return segments.map(tierKeys.segment)
  }

  /** New topics appear only in `requests`. */
  #decide(request) {
    this.requests.push(request)
    const { records, reply } = decideUpdateBucket(this.quorum.image, { ...request, topics: [] }, {}, 0)
    this.#apply(records)
    return reply
  }

  #apply(records) {
    const { configs } = apply({ ...emptyImage, configs: this.quorum.image.configs }, records).image
    this.quorum.image = { ...this.quorum.image, configs }
  }
}
