/**
 * One of three processes that replicate and sync a small write, and do nothing else: `floor-node.ts DIRECTORY [FOLLOWER_PORT...]`.
 *
 * It prints its port. It appends each write to one file and syncs a journal, and then responds with one byte. The leader also
 * waits for its followers.
 */
import { fdatasync, openSync, writeFileSync, writeSync } from 'node:fs'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { join } from 'node:path'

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

/** Returns a function that stores a write. Those that arrive during a sync share the next one. */
function openStore(prefix: string): (write: Buffer, onSynced: () => void) => void {
  writeFileSync(`${prefix}.journal`, Buffer.alloc(JOURNAL_BYTES), { flush: true })
  const journal = openSync(`${prefix}.journal`, 'r+')
  const segment = openSync(`${prefix}.log`, 'w')
  const waiting: (() => void)[] = []
  let isSyncing = false
  let position = 0

  function sync(): void {
    const covered = waiting.splice(0)
    isSyncing = covered.length > 0
    if (!isSyncing) return
    position = (position + BLOCK.length) % JOURNAL_BYTES
    writeSync(journal, BLOCK, 0, BLOCK.length, position)
    fdatasync(journal, (error) => {
      if (error !== null) throw error
      for (const onSynced of covered) onSynced()
      sync()
    })
  }
  return (write, onSynced) => {
    writeSync(segment, write)
    waiting.push(onSynced)
    if (!isSyncing) sync()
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
