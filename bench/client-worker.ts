/** One measurement of `bench/client.ts`. Prints the CPU seconds of all its threads, from connect to disconnect. */
import { randomBytes } from 'node:crypto'
import { CONTENDERS } from './client-contenders.ts'

/** Records repeat after this many, so that creating them costs the client nothing. */
const DISTINCT = 1_000

const { name, mode, sizeBytes, ...job } = JSON.parse(process.argv[2] ?? '')
const contender = await CONTENDERS[name](job)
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

const before = process.cpuUsage()
if (mode === 'consume') await contender.consume(onValue)
else await contender.produce((index) => ({ key: keys[index % DISTINCT], value: values[index % DISTINCT] }))
const { user, system } = process.cpuUsage(before)

if (mode === 'consume' && seen.some((times, id) => times !== Math.ceil((job.count - id) / DISTINCT)))
  throw new Error(`${name} did not receive each record of ${job.topic} exactly once`)
console.log((user + system) / 1e6)
