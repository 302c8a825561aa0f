/** What the tests of the bucket do to a simulated cluster and its objects. */
import { expect } from 'vitest'
import { recover } from '../../../src/broker/node/offline/recover.ts'
import { DATA } from '../../../src/simulation/simulated-node.ts'
import { createArchive, RECORD_BYTES, range } from '../tiering/support/archive.ts'

export const BACKED_UP = { 'backup.enable': 'true', 'backup.interval.ms': '2000' }
export const VERIFYING = {
  'remote.log.manager.task.interval.ms': '500',
  'object.store.verify.interval.ms': '2000',
  'object.store.verify.bytes.per.second': '100000000',
  'object.store.verify.requests.per.second': '1000',
}

export const logOf = ({ simulation }) => simulation.transcript.lines.join('\n')
export const bucketStatus = async (stage) => JSON.parse((await stage.sluice('bucket status --json')).output)
export const untilWarning = (archive, text: string) =>
  archive.until(async () => expect(await archive.warnings()).toContainEqual(expect.stringContaining(text)))
export const untilQuiet = (archive) => archive.until(async () => expect(await archive.warnings()).toEqual([]))

export function flipBit({ store }, key: string, position = 100) {
  const body = Buffer.from(store.objects.get(key))
  body[Math.min(position, body.length - 1)] ^= 1
  store.objects.set(key, body)
}

/** The keys that are deleted from now on, apart from writer marks. */
export function watchDeletions({ store }) {
  const keys = []
  store.onChanged = (key) => {
    if (!store.objects.has(key) && !key.startsWith('writers/')) keys.push(key)
  }
  return keys
}

export async function fill(archive, topic: string, from: number, to: number, partition = 0) {
  const producer = archive.client.producer()
  for (const number of range(from, to))
    await archive.run(
      producer.send(topic, { partition, key: String(number), value: Buffer.alloc(RECORD_BYTES) }),
    )
  await archive.run(producer.close())
}

export async function restart({ simulation, run }) {
  await run(simulation.node(1).stop())
  await simulation.start()
}

/** A stopped cluster on a snapshot of the single node's disk, with the same bucket. */
export function copyOf(original, settings = {}) {
  const copy = createArchive({ seed: 2, beside: original, settings })
  const node = copy.simulation.node(1)
  node.disk = node.copyDisk(original.simulation.node(1).disk)
  return copy
}

/** Returns a function that starts the single node on its present disk again. */
export function snapshotOf({ simulation }) {
  const node = simulation.node(1)
  const disk = node.copyDisk()
  return async () => {
    node.kill()
    node.disk = disk
    await simulation.start()
  }
}

/** Node 3 must be stopped. */
export async function recoverFromThird({ simulation, run }) {
  for (const id of [1, 2]) simulation.node(id).wipe()
  const options = { directories: [DATA], keep: [], execute: true }
  const report = await run(simulation.node(3).offline((world) => recover(world, options)))
  await simulation.start()
  return report
}
