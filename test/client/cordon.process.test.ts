/** Cordoning a broker that has a failed log directory. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { cordon } from '../../src/client/admin/cluster/node-changes.ts'
import { type BrokerProcess, startBroker } from '../cluster/support/broker-process.ts'
import { connectTo } from '../faults/support/test-client.ts'

const place = mkdtempSync(join(tmpdir(), 'sluice-cordon-'))
let broker: BrokerProcess

beforeAll(async () => {
  writeFileSync(join(place, 'file'), '')
  broker = await startBroker({ settings: { 'log.dirs': `${place}/whole,${place}/file/broken` } })
}, 60_000)

afterAll(async () => {
  await broker.close()
  rmSync(place, { recursive: true })
})

test('a broker is cordoned when all its online directories are', async () => {
  const cluster = connectTo(broker.bootstrap, 5_000)
  expect(await cordon(cluster, 1, true)).toBe('applied')
  expect(await cordon(cluster, 1, false)).toBe('applied')
  await cluster.close()
}, 10_000)
