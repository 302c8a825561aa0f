/** One measurement of `bench/scenarios/client.ts`. Prints the CPU seconds of all its threads, from connect to disconnect or per idle second. */
import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { CONTENDERS } from './client-contenders.ts'

/** Records repeat after this many, so that creating them costs the client nothing. */
const DISTINCT = 1_000
/** V8 shrinks its heap once, about 8 s after the start. That is no cost of idling. */
const SETTLE_MS = 10_000
const IDLE_SECONDS = 10

const { name, mode, sizeBytes, ...job } = JSON.parse(process.argv[2] ?? '')
const contender = await CONTENDERS[name].load(job)
const keys = Array.from({ length: DISTINCT }, (_, id) => Buffer.from(`key-${id}`))
const values = keys.map((_, id) => {
  const value = randomBytes(sizeBytes)
  value.writeUInt16BE(id)
  return value
})
const seen = new Uint32Array(DISTINCT)
let received = 0

function onValue(value: Buffer): boolean {
  if (value.length === sizeBytes) seen[value.readUInt16BE(0)]++
  return ++received >= job.count
}

async function cpuSecondsOf(work: () => Promise<void>): Promise<number> {
  const before = process.cpuUsage()
  await work()
  const { user, system } = process.cpuUsage(before)
  return (user + system) / 1e6
}

async function measureIdle(): Promise<void> {
  await sleep(SETTLE_MS)
  console.log((await cpuSecondsOf(() => sleep(IDLE_SECONDS * 1_000))) / IDLE_SECONDS)
}

const recordAt = (index: number) => ({ key: keys[index % DISTINCT], value: values[index % DISTINCT] })
if (mode === 'idle') await contender.idle(measureIdle)
else if (mode === 'consume') console.log(await cpuSecondsOf(() => contender.consume(onValue)))
else console.log(await cpuSecondsOf(() => contender.produce(recordAt)))

if (mode === 'consume' && seen.some((times, id) => times !== Math.ceil((job.count - id) / DISTINCT)))
  throw new Error(`${name} did not receive each record of ${job.topic} exactly once`)
