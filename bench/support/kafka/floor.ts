/** The least that Node.js can spend on a load: bare processes that do its I/O, and nothing else. */
import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { join } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { temporaryDirectory } from '../../../src/runtime/node/files/temporary-directory.ts'
import { cpuSeconds } from '../../../test/support/process-usage.ts'
import { execute, type Launched, launch } from '../../../test/support/processes.ts'
import { type Disk, prefixFor } from './cluster.ts'
import { onFrames, WRITE_BYTES } from './floor-node.ts'
import { type Application, sendSteadily } from './kafkajs-load.ts'

const CHUNK = Buffer.alloc(64 * 1024, 1)
/** What the produce load has in flight, and so the most that one sync can cover. */
const SYNC_BYTES = 20 * CHUNK.length
/** It connects to the benchmark, because only an outgoing socket can read into a reused buffer. */
const SINK = `
const fs = require('node:fs')
const [port, path, syncBytes] = process.argv.slice(1)
const file = fs.openSync(path, 'w')
let unsyncedBytes = 0
const callback = (sizeBytes, buffer) => {
  unsyncedBytes += fs.writeSync(file, buffer, 0, sizeBytes)
  if (unsyncedBytes < Number(syncBytes)) return
  fs.fdatasyncSync(file)
  unsyncedBytes = 0
}
const [before, startMs] = [process.cpuUsage(), performance.now()]
require('node:net')
  .connect({ port: Number(port), host: '127.0.0.1', onread: { buffer: Buffer.alloc(1 << 20), callback } })
  .on('close', () => console.log(JSON.stringify({ ...process.cpuUsage(before), ms: performance.now() - startMs })))
`

/** Reads a file in the pieces of a Fetch, and checksums and sends each. */
const SOURCE = `
const fs = require('node:fs')
const [port, path, checksumPackage] = process.argv.slice(1)
const { crc32c } = require(checksumPackage)
const file = fs.openSync(path, 'r')
const buffer = Buffer.alloc(1 << 20)
const [before, startMs] = [process.cpuUsage(), performance.now()]
const socket = require('node:net').connect(Number(port), '127.0.0.1', function sendNext() {
  const bytes = buffer.subarray(0, fs.readSync(file, buffer))
  crc32c(bytes)
  if (bytes.length > 0) socket.write(bytes, sendNext)
  else socket.end(() => console.log(JSON.stringify({ ...process.cpuUsage(before), ms: performance.now() - startMs })))
})
`

interface Cost {
  readonly cpuSeconds: number
  readonly seconds: number
}

/** Runs a script that connects to `onConnection`, and prints what it has spent. */
async function costOf(
  script: string,
  args: unknown[],
  onConnection: (socket: Socket) => void,
): Promise<Cost> {
  const server = createServer(onConnection).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  const printed = await execute([process.execPath, '-e', script, ...[port, ...args].map(String)])
  server.close()
  const { user, system, ms } = JSON.parse(printed)
  return { cpuSeconds: (user + system) / 1e6, seconds: ms / 1_000 }
}

const chunksOf = (gigabytes: number): Buffer[] =>
  Array(Math.ceil((gigabytes * 1e9) / CHUNK.length)).fill(CHUNK)

/** Passes the bytes through a socket into a file. */
export async function copyToFile(gigabytes: number, syncs: boolean): Promise<Cost> {
  const directory = temporaryDirectory('sluice-floor-')
  const args = [join(directory.path, 'floor'), syncs ? SYNC_BYTES : Number.POSITIVE_INFINITY]
  return await costOf(SINK, args, (socket) => void pipeline(chunksOf(gigabytes), socket)).finally(
    directory.remove,
  )
}

/** Each `send` passes a cached file through a checksum into a socket. */
export async function openCachedFile(gigabytes: number): Promise<{ send(): Promise<Cost>; close(): void }> {
  const directory = temporaryDirectory('sluice-floor-')
  const path = join(directory.path, 'floor')
  await writeFile(path, chunksOf(gigabytes), { flush: true })
  const args = [path, createRequire(import.meta.url).resolve('@node-rs/crc32')]
  return { send: () => costOf(SOURCE, args, (socket) => socket.resume()), close: directory.remove }
}

/**
 * The writes of `kafkajs-load.ts` on three processes. Each record is followed by a commit, and records that are acknowledged
 * during a commit share the next one. Nothing is fetched, so a latency ends with the acknowledgement.
 */
export async function startReplicatedWrites(
  disk: Disk,
): Promise<Application & { cpuSeconds(): number; write(): Promise<void> }> {
  const directory = temporaryDirectory('sluice-floor-')
  const prefix = prefixFor(disk, directory.path)
  const nodes: Launched[] = []
  const start = async (...followerPorts: string[]): Promise<string> => {
    nodes.unshift(
      launch([
        ...prefix,
        process.execPath,
        join(import.meta.dirname, 'floor-node.ts'),
        directory.path,
        ...followerPorts,
      ]),
    )
    return (await nodes[0].line(/\d+/))[0]
  }
  const socket = connect(Number(await start(await start(), await start())), '127.0.0.1')

  const waiting: (() => void)[] = []
  onFrames(socket, 1, () => waiting.shift()())
  const write = () =>
    new Promise<void>((resolve) => {
      waiting.push(resolve)
      socket.write(CHUNK.subarray(0, WRITE_BYTES))
    })
  let commits = Promise.resolve()
  let isCommitQueued = false
  function commit(): void {
    if (isCommitQueued) return
    isCommitQueued = true
    commits = commits.then(() => {
      isCommitQueued = false
      return write()
    })
  }

  return {
    cpuSeconds: () => nodes.reduce((sum, { child }) => sum + cpuSeconds(child.pid), 0),
    write,
    async send(forMs) {
      const latenciesMs: number[] = []
      await sendSteadily(forMs, async (dueMs) => {
        await write()
        latenciesMs.push(performance.now() - dueMs)
        commit()
      })
      await commits
      return { acksMs: latenciesMs, latenciesMs }
    },
    async close() {
      socket.end()
      for (const node of nodes) await node.kill('SIGKILL')
      directory.remove()
    },
  }
}
