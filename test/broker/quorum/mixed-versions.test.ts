/** A quorum whose nodes support different protocol versions and feature levels. */

import { describe, expect, it } from 'vitest'
import { finalizeFeatures } from '../../../src/broker/controller/active/finalize-features.ts'
import { IncompatibleCluster } from '../../../src/broker/quorum/errors.ts'
import { metadataLogChunks } from '../../../src/broker/quorum/log/metadata-log-reader.ts'
import { peerCodec } from '../../../src/broker/quorum/transport/peer-codec.ts'
import { type NodeVersions, ownVersions } from '../../../src/broker/quorum/transport/peer-versions.ts'
import { SLUICE_BROKER_MARKER } from '../../../src/coordination/metadata/feature-support.ts'
import { RETIRED_FEATURES, supportedFeatures } from '../../../src/coordination/metadata/features.ts'
import { snapshotRecords } from '../../../src/coordination/metadata/image/snapshot.ts'
import type { MetadataRecord } from '../../../src/coordination/metadata/record.ts'
import { encodeAtLevel } from '../../../src/coordination/metadata/record-versions.ts'
import { silentLog } from '../../../src/runtime/log.ts'
import { node as facts, cluster as imageWithBrokers, uuid } from '../../coordination/metadata/support.ts'
import { QuorumCluster } from './support/quorum-cluster.ts'

const FUTURE = 'future.version'
const ELR = 'eligible.leader.replicas.version'
const later = { ...ownVersions(), features: [...supportedFeatures, { name: FUTURE, min: 0, max: 1 }] }
const RETIRED_LEVELS = Object.fromEntries(RETIRED_FEATURES.map((name) => [name, 1]))
const VERSIONS_0_7_0 = { ...ownVersions(), release: '' }

function level(name: string, featureLevel: number): MetadataRecord {
  return { type: 'FeatureLevelRecord', value: { name, featureLevel } }
}

function broker(writer: 'kafka' | 'sluice'): MetadataRecord {
  const record = [...snapshotRecords(imageWithBrokers(null))].find(
    ({ type }) => type === 'RegisterBrokerRecord',
  )
  if (record?.type !== 'RegisterBrokerRecord') throw new Error('The image has no broker')
  const marker = { name: SLUICE_BROKER_MARKER.name, minSupportedVersion: 0, maxSupportedVersion: 1 }
  return { ...record, value: { ...record.value, features: writer === 'sluice' ? [marker] : [] } }
}

async function commit(cluster: QuorumCluster, ...records: MetadataRecord[]): Promise<void> {
  await cluster.settled(cluster.theLeader.quorum.submit(() => ({ records, reply: null })))
}

async function finalize(cluster: QuorumCluster): Promise<Record<string, number>> {
  await cluster.until(() => cluster.leader() !== null, 'a leader')
  const { quorum } = cluster.theLeader
  await cluster.settled(finalizeFeatures(quorum, facts, silentLog))
  return Object.fromEntries(quorum.image.features)
}

async function startedWithLaterVersion(voters: readonly number[]): Promise<QuorumCluster> {
  const cluster = new QuorumCluster({ voters })
  for (const id of voters) {
    cluster.node(id).versions = later
    await cluster.node(id).start()
  }
  await cluster.until(() => cluster.leader() !== null, 'a leader')
  return cluster
}

describe('the handshake', () => {
  it('tells each node the versions of its peers', async () => {
    const cluster = new QuorumCluster({ voters: [1, 2] })
    const versions = { ...later, protocol: { min: 1, max: 2 }, apis: [{ key: 63, min: 1, max: 9 }] }
    cluster.node(2).versions = versions
    for (const id of [1, 2]) await cluster.node(id).start()
    await cluster.until(() => cluster.leader() !== null, 'a leader')
    expect(cluster.node(1).quorum.peerVersions.get(2)).toEqual(versions)
  })

  it.each(['0.8.0', '0.8.1', '0.10.0', '1.0.0-rc.1'])(
    'admits a peer that announces the release "%s"',
    async (release) => {
      const cluster = new QuorumCluster({ voters: [1, 2] })
      cluster.node(2).versions = { ...ownVersions(), release }
      for (const id of [1, 2]) await cluster.node(id).start()
      await cluster.until(() => cluster.leader() !== null, 'a leader')
      expect(cluster.node(1).quorum.peerVersions.get(2)?.release).toBe(release)
    },
  )

  it('keeps out a node without a common protocol version', async () => {
    const cluster = new QuorumCluster()
    cluster.node(3).versions = { ...later, protocol: { min: 2, max: 3 } }
    for (const id of [1, 2, 3]) await cluster.node(id).start()
    await cluster.until(() => cluster.leader() !== null, 'a leader')
    expect([...cluster.node(1).quorum.peerVersions.keys()]).toEqual([2])
    expect(cluster.node(3).quorum.appliedOffset).toBe(0)
  })
})

describe('a release before 0.8.0', () => {
  /** Only greets the nodes that connect. */
  function startOldNode(cluster: QuorumCluster, id: number, versions?: NodeVersions) {
    const { clusterId, listener } = cluster.optionsOf(id, uuid(id))
    const hello = { clusterId, sender: { id, directoryId: uuid(id) }, ...(versions && { versions }) }
    const handlers = {
      accept(stream) {
        stream.send(peerCodec.encodeHello(hello))
        return { received() {}, closed() {} }
      },
      onCall: () => Promise.reject(new Error('The old node is not the controller')),
    }
    return cluster.settled(
      cluster.network.peersOf(listener.host).serve(listener.host, listener.port, handlers, null),
    )
  }

  it.each([
    ['a release that announces an older number', { ...ownVersions(), release: '0.7.9' }],
    ['0.7.0, which announces no number', VERSIONS_0_7_0],
    ['0.1.0, which announces nothing', undefined],
  ])('stops a node if the other voters run %s', async (_, versions) => {
    const cluster = new QuorumCluster()
    for (const id of [2, 3]) await startOldNode(cluster, id, versions)
    const node = cluster.node(1)
    await node.start()
    await cluster.until(() => node.quorum.failure !== null, 'a failure')
    expect(node.quorum.failure).toBeInstanceOf(IncompatibleCluster)
    expect(node.quorum.failure.message).toMatch(/^Voters 2, 3 run a release before 0.8.0.* Stop all nodes/)
    expect({ epoch: node.quorum.status.leaderEpoch, applied: node.quorum.appliedOffset }).toEqual({
      epoch: 0,
      applied: 0,
    })
  })

  it('is only refused on a minority of the voters, until it is upgraded', async () => {
    const cluster = new QuorumCluster()
    const old = await startOldNode(cluster, 3, VERSIONS_0_7_0)
    for (const id of [1, 2]) await cluster.node(id).start()
    expect(await finalize(cluster)).toMatchObject(RETIRED_LEVELS)
    expect(cluster.theLeader.quorum.brokenLinks).toMatchObject([
      { toNodeId: 3, reason: 'node 3 runs a release before 0.8.0; stop it, and start it with this version' },
    ])

    await cluster.settled(old.close())
    await cluster.node(3).start()
    await cluster.settled(cluster.node(3).quorum.whenCaughtUp())
    expect(cluster.up.map(({ quorum }) => quorum.failure)).toEqual([null, null, null])
  })

  it('no longer counts a voter that has been upgraded', async () => {
    const cluster = new QuorumCluster()
    const node = cluster.node(1)
    const refuses = (id: number) =>
      node.quorum.brokenLinks.some(({ reason }) => reason.startsWith(`node ${id} runs a release before`))
    const old = await startOldNode(cluster, 3, VERSIONS_0_7_0)
    await node.start()
    await cluster.until(() => refuses(3), 'the refusal of node 3')
    await cluster.settled(old.close())
    await cluster.node(3).start()
    await cluster.until(() => cluster.leader() !== null, 'a leader')

    await startOldNode(cluster, 2, VERSIONS_0_7_0)
    await cluster.until(() => refuses(2) || node.quorum.failure !== null, 'an outcome')
    expect(node.quorum.failure).toBeNull()
  })

  it('cannot stop a node by connecting to it under the ids of its voters', async () => {
    const cluster = new QuorumCluster()
    await cluster.node(1).start()
    const { clusterId, listener } = cluster.optionsOf(1, uuid(1))
    for (const id of [2, 3]) {
      const { promise, resolve } = Promise.withResolvers()
      const receiver = { received() {}, closed: resolve }
      const stream = cluster.network.peersOf('stray').openStream(listener, null, receiver)
      const sender = { id, directoryId: uuid(id) }
      stream.send(peerCodec.encodeHello({ clusterId, sender, versions: VERSIONS_0_7_0 }))
      await cluster.settled(promise)
    }
    expect(cluster.node(1).quorum.failure).toBeNull()
  })
})

it('finalizes the missing levels of the retired features, and no other level', async () => {
  const cluster = await QuorumCluster.started()
  await commit(cluster, level('metadata.version', 30), level('sluice.journal', 1), broker('sluice'))
  expect(await finalize(cluster)).toEqual({ 'metadata.version': 30, ...RETIRED_LEVELS })
})

describe('a new cluster', () => {
  it('waits for a late voter, and starts at the levels that it supports', async () => {
    const cluster = new QuorumCluster()
    for (const id of [1, 2]) await cluster.node(id).start()
    await cluster.until(() => cluster.up.some(({ quorum }) => quorum.status.role === 'leader'), 'an election')
    expect(cluster.leader()).toBeNull()
    cluster.node(3).versions = {
      ...ownVersions(),
      features: supportedFeatures.filter(({ name }) => name === 'metadata.version' || name in RETIRED_LEVELS),
    }
    await cluster.node(3).start()
    expect(await finalize(cluster)).toEqual({ 'metadata.version': 30, ...RETIRED_LEVELS })
  })

  it('starts at the newest levels without a voter that stays away', async () => {
    const cluster = new QuorumCluster()
    for (const id of [1, 2]) await cluster.node(id).start()
    expect(await finalize(cluster)).toMatchObject({ [ELR]: 1 })
  })
})

describe('an unsupported feature level', () => {
  it('stops a follower that was rolled back, and is not lowered', async () => {
    const cluster = await startedWithLaterVersion([1, 2, 3])
    await commit(cluster, level(FUTURE, 1), broker('sluice'))
    const node = cluster.otherThan(cluster.theLeader)
    await node.stop()
    node.versions = ownVersions()
    await node.start()
    await expect(cluster.settled(node.quorum.whenCaughtUp())).rejects.toThrow(
      `finalized ${FUTURE} at level 1, but this version of Sluice supports only levels 0 to 0`,
    )
    expect(await finalize(cluster)).toEqual({ [FUTURE]: 1, ...RETIRED_LEVELS })
  })

  it('stops a sole voter before it becomes the controller', async () => {
    const cluster = await startedWithLaterVersion([1])
    await commit(cluster, level(FUTURE, 1), broker('sluice'))
    const node = cluster.node(1)
    await node.stop()
    node.versions = ownVersions()
    await node.start()
    await cluster.until(() => node.quorum.failure !== null || node.quorum.isActive, 'an outcome')
    expect(node.quorum.failure).toBeInstanceOf(IncompatibleCluster)
  })

  it('does not stop a node if it was lowered again', async () => {
    const cluster = await startedWithLaterVersion([1, 2, 3])
    await commit(cluster, level(FUTURE, 1), broker('sluice'))
    const node = cluster.otherThan(cluster.theLeader)
    await node.stop()
    await commit(cluster, level(FUTURE, 0))
    node.versions = ownVersions()
    await node.start()
    await cluster.settled(node.quorum.whenCaughtUp())
    expect(node.quorum.failure).toBeNull()
  })

  it('is lowered if only Kafka brokers are registered', async () => {
    const cluster = await QuorumCluster.started()
    await commit(cluster, level('metadata.version', 31), level(FUTURE, 1), broker('kafka'))
    expect(await finalize(cluster)).toEqual({ 'metadata.version': 30, ...RETIRED_LEVELS })
  })
})

it('writes the log and snapshots at the finalized metadata.version', async () => {
  const cluster = await QuorumCluster.started({ bytesBetweenSnapshots: 1 })
  await commit(cluster, level('metadata.version', 7))
  await commit(cluster, broker('sluice'))
  const registrations = () =>
    cluster.up.flatMap(
      (node) =>
        node
          .snapshots()
          .latest()
          ?.values.filter((value) => value[1] === 0) ?? [],
    )
  // A node skips a snapshot while it writes the previous one.
  while (registrations().length < 3) await commit(cluster, { type: 'NoOpRecord', value: {} })
  expect(registrations().map((value) => value[2])).toEqual([1, 1, 1])
  const { log, quorum: leader } = cluster.theLeader
  await commit(cluster, broker('kafka'))
  const chunks: Buffer[] = []
  const read = async () => {
    for await (const { batches } of metadataLogChunks(log, log.logEndOffset))
      chunks.push(Buffer.from(batches))
  }
  await cluster.settled(read())
  expect(Buffer.concat(chunks).includes(encodeAtLevel(broker('kafka'), leader.image.features))).toBe(true)
  for (const { quorum } of cluster.up) expect(quorum.image.brokers.get(1)?.directories).toEqual([uuid(1001)])
})
