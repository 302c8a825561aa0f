/** The background check and `sluice partition verify` beside a node of an earlier release. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { PROGRESS_FILE } from '../../src/broker/scrub/progress-file.ts'
import { tryExecuteSync } from '../support/processes.ts'
import { buildRelease, FIRST_RELEASE, SECOND_RELEASE, THIRD_RELEASE } from '../support/releases.ts'
import { PROGRAM, sluiceCommand } from '../support/sluice.ts'
import { testDirectory } from '../support/test-directory.ts'
import { BrokerCluster } from './support/broker-cluster.ts'

const WAIT = { timeout: 30_000 }

it.each([FIRST_RELEASE, SECOND_RELEASE, THIRD_RELEASE])(
  'works beside %s, and rolls back',
  { timeout: 180_000 },
  async (commit) => {
    const parent = testDirectory()
    const old = join(buildRelease(commit, parent), 'bin/sluice.js')
    let upgraded = []
    const cluster = await BrokerCluster.start({
      programOf: (node) => (upgraded.includes(node) ? PROGRAM : old),
      settingsOf: (node) => (upgraded.includes(node) ? { 'log.verification.interval.ms': '500' } : {}),
    })
    onTestFinished(() => cluster.close())
    const sluice = (words, input = '') =>
      tryExecuteSync(sluiceCommand(words, cluster.node(1).bootstrap), { input }).stdout
    async function restart(node) {
      await cluster.kill(node, 'SIGTERM')
      await cluster.startNode(node)
    }

    sluice('topic create orders -p 1 -r 3')
    sluice('produce orders', 'first\n')
    upgraded = [1]
    await restart(1)
    expect(sluice('partition verify orders')).toMatch(
      /Broker 2 did not verify 1 replica: .*too old.*1 incomplete/s,
    )

    const path = join(cluster.dataDirectory(1), 'orders-0', '00000000000000000000.log')
    const bytes = readFileSync(path)
    bytes[bytes.indexOf('first')] ^= 1
    writeFileSync(path, bytes, { flag: 'r+' })
    await expect
      .poll(() => sluice('cluster health'), WAIT)
      .toContain('is corrupt at offset 0. The repair is waiting')
    expect(sluice('partition discard-corrupt orders 0 --execute')).toContain('Broker 2 may have a valid copy')
    upgraded = [1, 2]
    await restart(2)
    await expect.poll(() => readFileSync(path).includes('first'), WAIT).toBe(true)

    expect(existsSync(join(cluster.dataDirectory(1), PROGRESS_FILE))).toBe(true)
    upgraded = [2]
    await restart(1)
    expect(sluice('consume orders')).toContain('first')
  },
)
