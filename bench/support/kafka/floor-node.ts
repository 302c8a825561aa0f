/**
 * One of three processes that replicate and sync a small write, and do nothing else: `floor-node.ts DIRECTORY [FOLLOWER_PORT...]`.
 *
 * It prints its port. It appends each write to one file and syncs a journal, and then responds with one byte. The leader also
 * waits for its followers.
 */
import { fdatasync, openSync, writeFileSync, writeSync } from 'node:fs'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { join } from 'node:path'
import { SYNCS_IN_FLIGHT_MAX, SyncOverlap } from '../../../src/storage/journal/sync-overlap.ts'

export const WRITE_BYTES = 400
const BLOCK = Buffer.alloc(4_096)
const JOURNAL_BYTES = 32 * 1024 ** 2

/** Calls `onFrame` for every `sizeBytes` that arrive. */
export function onFrames(socket: Socket, sizeBytes: number, onFrame: () => void): void {
  let receivedBytes = 0
  socket.setNoDelay(true).on('data', (data: Buffer) => {
    for (receivedBytes += data.length; receivedBytes >= sizeBytes; receivedBytes -= sizeBytes) onFrame()
  })
}

/** Returns a function that stores a write. Syncs overlap as the journal's do, and the writes that find none free share the next. */
function openStore(prefix: string): (write: Buffer, onSynced: () => void) => void {
  writeFileSync(`${prefix}.journal`, Buffer.alloc(JOURNAL_BYTES), { flush: true })
  const freeJournals = Array.from({ length: SYNCS_IN_FLIGHT_MAX }, () => openSync(`${prefix}.journal`, 'r+'))
  const segment = openSync(`${prefix}.log`, 'w')
  const waiting: (() => void)[] = []
  const pending: { covered: (() => void)[]; journal: number; hasEnded: boolean }[] = []
  const overlap = new SyncOverlap({ monotonicMs: () => performance.now() })
  let position = 0

  function sync(): void {
    if (waiting.length === 0 || pending.length >= overlap.syncsMax) return
    const journal = freeJournals.pop()
    const frame = { covered: waiting.splice(0), journal, hasEnded: false }
    const isOverlapping = pending.push(frame) > 1
    position = (position + BLOCK.length) % JOURNAL_BYTES
    writeSync(journal, BLOCK, 0, BLOCK.length, position)
    const startedMs = performance.now()
    fdatasync(journal, (error) => {
      if (error !== null) throw error
      overlap.onSynced(startedMs, isOverlapping)
      frame.hasEnded = true
      while (pending[0]?.hasEnded) {
        const ended = pending.shift()
        freeJournals.push(ended.journal)
        for (const onSynced of ended.covered) onSynced()
      }
      sync()
    })
  }
  return (write, onSynced) => {
    writeSync(segment, write)
    waiting.push(onSynced)
    sync()
  }
}

function serve(directory: string, followerPorts: number[]): void {
  const write = Buffer.alloc(WRITE_BYTES)
  const store = openStore(join(directory, String(process.pid)))
  const server = createServer((client) => {
    const syncedCounts = [0, ...followerPorts.map(() => 0)]
    let acknowledged = 0
    const onSynced = (replica: number): void => {
      syncedCounts[replica]++
      for (; acknowledged < Math.min(...syncedCounts); acknowledged++) client.write('k')
    }
    const followers = followerPorts.map((port) => connect(port, '127.0.0.1'))
    for (const [index, follower] of followers.entries()) onFrames(follower, 1, () => onSynced(index + 1))

    onFrames(client, WRITE_BYTES, () => {
      for (const follower of followers) follower.write(write)
      store(write, () => onSynced(0))
    })
  })
  server.listen(0, '127.0.0.1', () => console.log((server.address() as AddressInfo).port))
}

if (import.meta.main) serve(process.argv[2], process.argv.slice(3).map(Number))
