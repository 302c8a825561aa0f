/** Broker 1 as the classes of backups see it: a manual clock, a controller that applies at once, and a bucket in memory. */
import { vi } from 'vitest'
import { LeaderTerm } from '../../../../src/broker/backup/leader-term.ts'
import { emptyReport } from '../../../../src/broker/backup/local-cut.ts'
import { openLedger } from '../../../../src/broker/backup/open-ledger.ts'
import { backupStateOf, backupStateRecord } from '../../../../src/coordination/backup/backup-state.ts'
import { apply } from '../../../../src/coordination/metadata/image/apply.ts'
import { emptyImage } from '../../../../src/coordination/metadata/image/image.ts'
import { bucketEntry, entryRecord } from '../../../../src/coordination/object-store/bucket-state.ts'
import { errorCode } from '../../../../src/protocol/errors.ts'
import { stepAction } from '../../../../src/protocol/extensions/backup.ts'
import { SeededRandom } from '../../../../src/runtime/seeded-random.ts'
import { BackupStore, backupKeys } from '../../../../src/storage/backup/backup-store.ts'
import { UnreadableObject } from '../../../../src/storage/object-store/blocks.ts'
import { manualClock } from '../../../support/manual-clock.ts'

export const IDENTITY = { clusterId: 'cluster', history: { id: 'history' } }
export const OUTAGE = new Error('The store is down')

export const idOf = (name) => `${name.padStart(21, '_')}A`
export const firstArguments = (mock) => mock.mock.calls.map(([first]) => first)

export function reportOf(topic, fromOffset, endOffset, pack = `${topic}${endOffset}`) {
  const extent = { packId: idOf(pack), baseOffset: fromOffset, endOffset, leaderEpoch: 0, sizeBytes: 100 }
  const extents = fromOffset < endOffset ? [extent] : []
  return {
    ...emptyReport(idOf(topic), 0, 0, endOffset),
    startOffset: 0,
    fromOffset,
    extents,
    purgeStamp: 'stamp',
  }
}

/** The response of a broker that leads partition 0 of the topic `a`, which has 10 records. */
export function respond({ action, uploads }) {
  if (action === stepAction.cut) return { partitions: [reportOf('a', 10, 10)], pendingBytes: 0 }
  return { partitions: (uploads ?? []).map(({ endOffset }) => reportOf('a', endOffset, 10)), pendingBytes: 0 }
}

/** Keeps catalogs and manifests without encoding them. An error in place of an object is thrown when it is read. */
function fakeStore(bucket) {
  const read = async (key) => {
    const value = bucket.get(key) ?? new UnreadableObject(key, 'is missing', 'missing')
    if (value instanceof Error) throw value
    return value
  }
  return {
    cipher: null,
    objects: {
      list: vi.fn(async (prefix) => [...bucket.keys()].filter((key) => key.startsWith(prefix))),
      delete: vi.fn(async (key) => bucket.delete(key)),
    },
    findCatalogs: BackupStore.prototype.findCatalogs,
    readCatalog: vi.fn(read),
    readManifest: vi.fn((backupId, id) => read(backupKeys.manifest(backupId, id))),
    writeCatalog: vi.fn(async (key, catalog) => bucket.set(key, catalog)),
    writeManifest: vi.fn(async (backupId, id, value) => bucket.set(backupKeys.manifest(backupId, id), value)),
  }
}

class FakeQuorum {
  image = emptyImage

  get state() {
    return backupStateOf(this.image)
  }

  entry(name) {
    return bucketEntry(this.image, name)
  }

  apply(...records) {
    this.image = apply(this.image, records).image
  }

  setConfig(resourceType, resourceName, name, value) {
    this.apply({ type: 'ConfigRecord', value: { resourceType, resourceName, name, value } })
  }

  setState(changes) {
    this.apply(backupStateRecord(JSON.stringify({ ...this.state, ...changes })))
  }

  setBroker(id, fields = {}) {
    const endPoints = [{ host: `broker${id}` }]
    const broker = {
      id,
      epoch: 1n,
      fenced: false,
      rack: null,
      features: [],
      endPoints,
      directories: [],
      cordonedDirectories: [],
      ...fields,
    }
    this.image = { ...this.image, brokers: this.image.brokers.with(id, broker) }
  }

  setTopic(name, leaders = [1], leaderEpoch = 0) {
    const id = idOf(name)
    const lists = { replicas: [1], isr: [1], addingReplicas: [], removingReplicas: [], directories: [] }
    const eligible = { eligibleLeaderReplicas: [], lastKnownEligibleLeaderReplicas: [] }
    const partitions = new Map(
      leaders.map((leader, index) => [index, { ...lists, ...eligible, leader, leaderEpoch }]),
    )
    const { topics, topicIds } = this.image
    this.image = {
      ...this.image,
      topics: topics.with(id, { id, name, partitions }),
      topicIds: topicIds.with(name, id),
    }
  }

  commit({ expectedRevision, state, entries }) {
    if (entries) this.apply(...entries.map(({ name, value }) => entryRecord(name, value)))
    else if (expectedRevision === this.state.revision) this.apply(backupStateRecord(state))
    else return { errorCode: errorCode.INVALID_UPDATE_VERSION, errorMessage: 'Deposed' }
    return { errorCode: errorCode.NONE }
  }
}

export function fakeBroker(overrides = {}) {
  const configs = {
    'backup.enable': true,
    'backup.unencrypted.enable': true,
    'backup.interval.ms': 60_000,
    'backup.retention.ms': 1_000,
    ...overrides,
  }
  const get = (name) => configs[name]
  const clock = manualClock()
  const log = { info: vi.fn(), warn: vi.fn(), error: vi.fn() }
  const quorum = new FakeQuorum()
  quorum.setBroker(1)

  const controller = { call: vi.fn(async (_command, _version, request) => quorum.commit(request)) }
  const services = {
    world: { clock, calendar: clock, log, random: new SeededRandom(1) },
    config: { nodeId: 1, statics: new Map([['object.store.url', 'file:///bucket']]) },
    settings: {
      boolean: get,
      number: get,
      text: get,
      list: (name) => get(name) ?? [],
      logConfig: () => ({}),
    },
    quorum,
    controller,
  }
  const bucket = new Map()
  const guard = { mayDelete: true }
  return { services, clock, log, quorum, controller, configs, bucket, guard, store: fakeStore(bucket) }
}

/** Begins a term of the broker, and opens its ledger. */
export async function lead(broker = fakeBroker()) {
  const env = { ...broker, term: await LeaderTerm.begin(broker.services) }
  const ledger = await openLedger(env, IDENTITY)
  return {
    ...env,
    ledger,
    /** Returns the key of the pack. */
    upload(...range) {
      const report = reportOf(...range)
      const key = backupKeys.pack(ledger.backupId, report.extents[0].packId)
      broker.bucket.set(key, 'records')
      ledger.onUploaded(report)
      return key
    },
    writePoint: (id, partitions = ledger.copies) =>
      ledger.write({ id, timeMs: broker.clock.wallMs(), staleCount: 0, manifest: { partitions } }),
  }
}
