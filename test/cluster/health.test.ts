/** The HTTP health checks and the CLI's deadline, on broker processes that are killed and frozen. */
import { expect, onTestFinished, test } from 'vitest'
import { tryExecuteSync } from '../support/processes.ts'
import { sluiceCommand } from '../support/sluice.ts'
import { until } from '../support/wait.ts'
import { BrokerCluster } from './support/broker-cluster.ts'
import { freePort } from './support/free-port.ts'

const PATHS = ['readyz', 'health/serving', 'health/in-sync', 'health/safe-to-restart']

test('the checks follow the loss of one node, and then of the quorum', async () => {
  const port = await freePort()
  const cluster = await BrokerCluster.start({
    settingsOf: (node) => (node === 1 ? { 'observability.listener': `127.0.0.1:${port}` } : {}),
  })
  onTestFinished(() => cluster.close())
  const statusOf = async (path) => {
    // A kept connection would expire while the node is frozen.
    const response = await fetch(`http://127.0.0.1:${port}/${path}`, { headers: { connection: 'close' } })
    await response.text()
    return response.status
  }
  const untilChecksAre = (wanted) =>
    until(
      `the checks are ${wanted}`,
      20_000,
      async () => (await Promise.all(PATHS.map(statusOf))).join() === wanted,
    )
  const health = () => tryExecuteSync(sluiceCommand(['cluster', 'health'], cluster.bootstrap))
  await untilChecksAre('200,200,200,200')
  await cluster.kill(3)
  await untilChecksAre('200,200,200,503')
  cluster.signal(2, 'SIGSTOP')
  await untilChecksAre('200,503,503,503')
  expect(health()).toMatchObject({ code: 1, stdout: expect.stringContaining('No controller quorum') })
  cluster.signal(1, 'SIGSTOP')
  expect(health()).toMatchObject({ code: 4, stderr: expect.stringContaining('no broker answered') })
  for (const node of [1, 2]) cluster.signal(node, 'SIGCONT')
  await untilChecksAre('200,200,200,503')
})
