/** One seeded run: the bank under faults of the nodes and the store, and then restores of random points. */

import assert from 'node:assert/strict'
import { handlers } from '../../../../src/broker/handlers/index.ts'
import { createRestorePoint } from '../../../../src/client/admin/cluster/backups.ts'
import { pause } from '../../../../src/runtime/scheduling/waiting.ts'
import { ObjectCipher } from '../../../../src/security/object-cipher.ts'
import { DATA } from '../../../../src/simulation/simulated-node.ts'
import { BackupStore, backupKeys } from '../../../../src/storage/backup/backup-store.ts'
import { Bank } from './bank.ts'
import { createStage, KEYS, startStage } from './stage.ts'

const FAULTS_MS = 7_000

/** Checks after each change of the store that it has every object that its highest catalog refers to. */
function watchReferences({ store, simulation }, keyFile) {
  const cipher = keyFile ? new ObjectCipher(KEYS[keyFile], simulation.random) : null
  const packIdsByManifest = new Map()
  const missing = []
  store.onChanged = async (changed) => {
    if (store.objects.has(changed) && !changed.includes('/catalogs/')) return
    const objects = new Map(store.objects)
    const list = async (prefix) => [...objects.keys()].filter((key) => key.startsWith(prefix))
    const reader = new BackupStore({ list, get: async (key) => objects.get(key) ?? null }, cipher)
    for (const [backupId, [key]] of await reader.findCatalogs()) {
      const catalog = await reader.readCatalog(key)
      for (const { manifestId } of [catalog, ...catalog.points]) {
        if (!objects.has(backupKeys.manifest(backupId, manifestId))) return void missing.push(manifestId)
        if (!packIdsByManifest.has(manifestId)) {
          const { partitions } = await reader.readManifest(backupId, manifestId)
          packIdsByManifest.set(
            manifestId,
            partitions.flatMap(({ extents }) => extents.map(({ packId }) => packId)),
          )
        }
        missing.push(
          ...packIdsByManifest.get(manifestId).filter((id) => !objects.has(backupKeys.pack(backupId, id))),
        )
      }
    }
  }
  return () => assert.deepEqual(missing.slice(0, 1), [], 'referenced objects: one was deleted')
}

/** A cut otherwise takes a millisecond, and hardly anything would happen between its steps. */
function slowHandlers() {
  return handlers.map((handler) => {
    if (!['BackupStep', 'WriteTxnMarkers'].includes(handler.api.name)) return handler
    const handle = (request, call) => {
      const { clock, random } = call.broker.world
      clock.schedule(random.below(2) * random.below(200), () => handler.handle(request, call))
    }
    return { ...handler, handle }
  })
}

async function injectFault({ simulation, store, clock, admin }, random) {
  const node = simulation.nodes[random.chance(0.5) ? 0 : random.below(simulation.nodes.length)]
  const lastMs = 500 + random.below(4_000)
  const restart = async (stop) => {
    await stop()
    await pause(clock, lastMs)
    void node.start()
  }
  const faults = [
    () => restart(() => node.kill()),
    () => restart(() => node.losePower()),
    () => node.freeze(simulation.queue.nowMs + lastMs),
    async () => {
      for (const { host } of simulation.nodes) if (host !== node.host) simulation.links.cut(node.host, host)
      await pause(clock, lastMs)
      simulation.links.heal()
    },
    async () => {
      const before = store.faults
      store.faults = random.chance(0.5) ? { isDown: true } : { latencyMsMax: 1_500 }
      await pause(clock, lastMs)
      store.faults = before
    },
    // It fails while the controller is down, which is of no concern here.
    () =>
      void admin
        .createTopics([{ name: 'passing', partitions: 2 }])
        .catch(() => admin.deleteTopics(['passing']))
        .catch(() => {}),
  ]
  if (node.isRunning) await faults[random.below(faults.length)]()
  await pause(clock, 500 + random.below(3_000))
}

async function restoreAndCheck(seed: number, bank, objects, keyFile, choose) {
  using restored = createStage({
    seed,
    nodes: 1,
    objects,
    settings: { 'backup.enable': 'false' },
    keepsLines: false,
  })
  const bucket = await restored.run(restored.bucketOn(1, keyFile))
  const points = (await restored.run(bucket.list())).points.filter(({ staleCount }) => staleCount === 0)
  if (points.length === 0) return 0
  const { id: pointId, timeMs } = choose(points)
  await restored.run(bucket.verify({ pointId }, () => {}))
  const plan = await restored.run(bucket.plan({ pointId }, { directory: DATA, nodeId: 1 }))
  if (!plan.topics.some(({ topic }) => topic === 'tellers')) return 0
  await restored.run(plan.execute(() => {}))

  restored.simulation.node(1).losePower()
  await restored.simulation.start()
  await bank.check(restored, timeMs)
  return 1
}

/** Throws at the first violated invariant. Returns the number of points that it restored. */
export async function soak(seed: number): Promise<number> {
  const keyFile = seed % 2 === 0 ? '/key' : undefined
  const settings = {
    'backup.interval.ms': '1000',
    'backup.retention.ms': String(2_000 + (seed % 5) * 3_000),
    'log.cleaner.backoff.ms': '200',
    'log.retention.check.interval.ms': '1000',
    ...(keyFile && { 'backup.key.file': keyFile }),
  }
  using stage = await startStage({ seed, settings, handlers: slowHandlers(), keepsLines: false })
  const { simulation, store, run } = stage
  const random = simulation.random.stream('faults')
  const checkReferences = watchReferences(stage, keyFile)
  const bank = new Bank(stage)
  await bank.start()
  await simulation.pass(2_200)

  // A bucket is copied in the middle of the faults, as the loss of the cluster would leave it.
  const buckets = []
  store.faults = { latencyMsMax: random.chance(0.5) ? 10 : 200, lostResponseChance: 0.02, lateChance: 0.02 }
  for (const untilMs = simulation.queue.nowMs + FAULTS_MS; simulation.queue.nowMs < untilMs;) {
    await run(injectFault(stage, random))
    buckets.push(new Map(store.objects))
  }

  store.faults = {}
  await simulation.start()
  await run(createRestorePoint(simulation.client('operator', { retryMs: 60_000 }), () => {}))
  buckets.push(new Map(store.objects))
  for (const node of simulation.nodes) node.kill()
  checkReferences()

  const anyOf = (all) => all[random.below(all.length)]
  let restoredCount = await restoreAndCheck(seed, bank, buckets.pop(), keyFile, (points) => points.at(-1))
  assert.equal(restoredCount, 1, 'progress: the last point is missing')
  for (let round = 0; round < 2; round++)
    restoredCount += await restoreAndCheck(seed, bank, anyOf(buckets), keyFile, anyOf)
  return restoredCount
}
