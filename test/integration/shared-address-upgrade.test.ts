/** A cluster of 0.5.0 whose brokers all advertise one address is upgraded node by node. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'
import { SHARED_BROKER_ID } from '../../src/protocol/extensions/index.ts'
import { metadata } from '../../src/protocol/messages/metadata.ts'
import { BrokerCluster } from '../cluster/support/broker-cluster.ts'
import { freePort } from '../cluster/support/free-port.ts'
import { RawConnection } from '../cluster/support/raw-connection.ts'
import { tryExecute } from '../support/processes.ts'
import { buildRelease, SIXTH_RELEASE } from '../support/releases.ts'
import { sluiceCommand } from '../support/sluice.ts'

const NODES = [1, 2, 3]
const WAIT = { timeout: 60_000, interval: 200 }

it('shows one broker only when every node can serve that, and fails health until then', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'sluice-shared-upgrade-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const program = join(buildRelease(SIXTH_RELEASE, directory), 'bin/sluice.js')
  const ports = await Promise.all(NODES.map(freePort))
  const upgraded = new Set<number>()
  const cluster = await BrokerCluster.start({
    programOf: (node) => (upgraded.has(node) ? undefined : program),
    argumentsOf: (node) => [
      '--listen',
      `OUTSIDE://127.0.0.1:${ports[node - 1]}`,
      '--advertise',
      `OUTSIDE://127.0.0.1:${ports[0]}`,
    ],
  })
  onTestFinished(() => cluster.close())
  const sluice = (words: string) => tryExecute(sluiceCommand(words, `127.0.0.1:${cluster.portOf(1)}`))
  const problems = async () => JSON.parse((await sluice('cluster health -o json')).stdout).problems
  const brokersAt = async (port: number) => {
    const connection = await RawConnection.open(port)
    const { brokers } = await connection
      .request(metadata, 5, { topics: [] })
      .finally(() => connection.close())
    return brokers.map(({ nodeId }) => nodeId).sort()
  }

  for (const node of NODES) {
    await cluster.kill(node, 'SIGTERM')
    upgraded.add(node)
    await cluster.startNode(node)
    const problem = /^Brokers 1, 2, 3 all advertise .* run: sluice cluster upgrade\.$/
    await vi.waitFor(async () => expect(await problems()).toEqual([expect.stringMatching(problem)]), WAIT)
    await vi.waitFor(
      async () => expect(await Promise.all(ports.map(brokersAt))).toEqual(Array(3).fill(NODES)),
      WAIT,
    )
  }

  expect(await sluice('cluster upgrade')).toMatchObject({ code: 0 })
  await vi.waitFor(
    async () => expect(await Promise.all(ports.map(brokersAt))).toEqual(Array(3).fill([SHARED_BROKER_ID])),
    WAIT,
  )
  await vi.waitFor(async () => expect(await problems()).toEqual([]), WAIT)
}, 240_000)
