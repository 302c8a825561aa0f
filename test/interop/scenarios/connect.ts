/**
 * Gives the same transform chains and REST calls to Kafka's Connect worker and to Sluice's, and prints the differences.
 *
 *   npm run interop -- connect [BOOTSTRAP]
 *
 * It needs Java and Maven. Without a cluster, it starts Apache Kafka. It exits with 1 for an unknown difference.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { Client } from '../../../src/client/index.ts'
import { startKafka } from '../../integration/client-kafka.ts'
import { spawnWorker } from '../../services/connect/support.ts'
import { eventually } from '../../support/wait.ts'
import { spawnJavaWorker } from '../support/connect/java-worker.ts'
import { runRestCalls } from '../support/connect/rest-calls.ts'

function report(title: string, rows): void {
  const different = rows.filter(({ java, sluice }) => !isDeepStrictEqual(java, sluice))
  for (const { name, java, sluice } of different)
    console.log(`${name}\n  Java:   ${JSON.stringify(java)}\n  Sluice: ${JSON.stringify(sluice)}`)
  console.log(`${title}: ${rows.length - different.length} of ${rows.length} are equal`)
  if (different.length > 0) process.exitCode = 1
}

async function compareRestCalls(bootstrap: string): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), 'connect-'))
  const [javaId, sluiceId] = [`j${Date.now()}`, `s${Date.now()}`]
  await using javaWorker = await spawnJavaWorker(bootstrap, directory, {
    'group.id': javaId,
    'offset.flush.interval.ms': 500,
  })
  await using worker = await spawnWorker([bootstrap], {
    'group.id': sluiceId,
    'allowed.directories': directory,
  })
  const [java, sluice] = await Promise.all([
    runRestCalls(javaWorker, directory, javaId),
    runRestCalls(worker, directory, sluiceId),
  ])
  report(
    'REST calls',
    java.map(({ name, result }, index) => ({ name, java: result, sluice: sluice[index].result })),
  )
  rmSync(directory, { recursive: true })
}

await import('./transforms.ts')
const kafka = process.argv[2] ? null : await startKafka({ 'group.initial.rebalance.delay.ms': 0 })
try {
  const bootstrap = process.argv[2] ?? kafka.bootstrap[0]
  await using client = new Client({ bootstrap })
  await eventually(() => client.admin.describeCluster().catch(() => false), 90_000)
  await compareRestCalls(bootstrap)
} finally {
  await kafka?.close()
}
