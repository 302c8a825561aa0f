/**
 * A node with a full disk receives the leader's snapshot once it has space, and costs the leader little until
 * then.
 */
import { describe, expect, it } from 'vitest'
import { configNames, QuorumCluster, setConfig } from './support/quorum-cluster.ts'

describe('a node without space for the snapshot that it needs', () => {
  it('is retried with a back-off, and installs it soon after there is space', async () => {
    const cluster = await QuorumCluster.started({ bytesBetweenSnapshots: 300_000, seed: 9 })
    const value = 'x'.repeat(20_000)
    const names = Array.from({ length: 60 }, (_, i) => `big${String(i).padStart(2, '0')}`)
    for (const name of names) await cluster.settled(cluster.theLeader.quorum.submit(setConfig(name, value)))
    await cluster.run(500)
    const [node] = cluster.others
    if (node === undefined) return expect.unreachable()
    node.wipe()
    node.disk.fault = (operation, path) => (operation === 'write' && path.endsWith('.part') ? 'ENOSPC' : null)
    let piecesRead = 0
    cluster.theLeader.disk.fault = (operation, path) => {
      if (operation === 'read' && path.endsWith('.checkpoint')) piecesRead++
      return null
    }
    await node.start()
    await cluster.run(4_000)
    expect(piecesRead).toBeGreaterThan(3)
    expect(piecesRead).toBeLessThan(30)
    await cluster.run(12_000)
    node.disk.fault = () => null
    await cluster.until(() => configNames(node).length === names.length, 'it serves all', 3_000)
  })
})
