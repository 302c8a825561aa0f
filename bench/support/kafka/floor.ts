/** The least that a produce can cost in this run: the same bytes through a socket into a file, and nothing else. */
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { pipeline } from 'node:stream/promises'
import { temporaryDirectory } from '../../../src/runtime/node/files/temporary-directory.ts'
import { execute } from '../../../test/support/processes.ts'
import { holdMemory } from '../held-memory.ts'

const CHUNK = Buffer.alloc(64 * 1024, 1)
/** It connects to the benchmark, because only an outgoing socket can read into a reused buffer. */
const SINK = `
const fs = require('node:fs')
const file = fs.openSync(process.argv[2], 'w')
const callback = (sizeBytes, buffer) => void fs.writeSync(file, buffer, 0, sizeBytes)
const before = process.cpuUsage()
require('node:net')
  .connect({ port: Number(process.argv[1]), host: '127.0.0.1', onread: { buffer: Buffer.alloc(1 << 20), callback } })
  .on('close', () => console.log(JSON.stringify(process.cpuUsage(before))))
`

/** Returns CPU seconds per GB. */
export async function measureFloor(gigabytes: number): Promise<number> {
  const directory = temporaryDirectory('sluice-floor-')
  const chunks = Array<Buffer>(Math.ceil((gigabytes * 1e9) / CHUNK.length)).fill(CHUNK)
  const server = createServer((socket) => void pipeline(chunks, socket)).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const release = await holdMemory(2 * gigabytes * 1e9)
  await release()

  const { port } = server.address() as AddressInfo
  const sink = await execute([process.execPath, '-e', SINK, String(port), `${directory.path}/floor`])
  server.close()
  directory.remove()
  const { user, system }: NodeJS.CpuUsage = JSON.parse(sink)
  return (user + system) / 1e6 / gigabytes
}
