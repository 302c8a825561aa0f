/** A closed cluster leaves no handles or files behind. */
import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, describe, expect, it } from 'vitest'
import { startCluster } from '../../src/embedded/testing.ts'
import { hostTurn } from '../../src/runtime/node/timers/host-turn.ts'

/** A temporary directory that no other test file uses. */
const place = mkdtempSync(join(tmpdir(), 'nothing-left-'))
process.env.TMPDIR = place
afterAll(() => rmSync(place, { recursive: true }))

const folders = (): string[] => readdirSync(place)

/** Ignores timers, because the test runner has its own. `built.test.ts` checks a bare process. */
const handles = (): string[] =>
  process
    .getActiveResourcesInfo()
    .filter((kind) => kind !== 'Timeout')
    .sort()

describe('a closed cluster', () => {
  it('leaves nothing behind', async () => {
    const before = handles()
    const clusters = await Promise.all([
      startCluster({ nodes: 3, topics: ['a'] }),
      startCluster({ nodes: 1, storage: 'directory', topics: ['b'], records: { b: ['x'] } }),
    ])
    const ports = clusters
      .flatMap(({ bootstrap }) => bootstrap)
      .map((address) => Number(address.split(':')[1]))
    expect(folders()).toHaveLength(1)
    await clusters[0].kill(1)
    await clusters[1].advance('1h')
    for (const cluster of clusters) await cluster.close()
    expect(handles()).toEqual(before)
    expect(folders()).toEqual([])
    for (const port of ports) await canListen(port)
    // Let the test's own sockets finish closing.
    await hostTurn()
  })

  it('leaves no node behind that was about to restart', async () => {
    const before = handles()
    const cluster = await startCluster()
    const restarting = cluster.restart(1)
    await Promise.all([expect(restarting).rejects.toThrow('the cluster is closed'), cluster.close()])
    expect(handles()).toEqual(before)
  })

  it('leaves nothing behind when startup fails', async () => {
    const before = handles()
    const topics = [{ name: 'impossible', replicationFactor: 3 }]
    await expect(startCluster({ nodes: 2, storage: 'directory', topics })).rejects.toThrow(
      /replicas|replication/i,
    )
    expect(handles()).toEqual(before)
    expect(folders()).toEqual([])
  })
})

/** Resolves if the port is free. */
function canListen(port: number): Promise<void> {
  return new Promise((resolve, reject) => {
    const server = createServer()
    server.once('error', reject)
    server.listen(port, '127.0.0.1', () => server.close(() => resolve()))
  })
}
