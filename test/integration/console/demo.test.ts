/** After `sluice start --demo`, every page under Cluster and Data has live content. */
import { expect, it } from 'vitest'
import { freePortWith } from '../../cluster/support/free-port.ts'
import { spawnSluice } from '../../support/sluice.ts'
import { testDirectory } from '../../support/test-directory.ts'
import { launchBrowser, Visit } from './browser.ts'

const LISTENERS = ['SCHEMA_REGISTRY', 'KAFKA_REST', 'CONNECT', 'KSQL', 'CONSOLE']

it('fills the console', { timeout: 180_000 }, async () => {
  const directory = testDirectory()
  const environment = {
    ...Object.fromEntries(LISTENERS.map((prefix) => [`${prefix}_LISTENERS`, '127.0.0.1:0'])),
    KSQL_KSQL_STREAMS_STATE_DIR: `${directory}/sql`,
  }
  const listen = `127.0.0.1:${await freePortWith([0])}`
  await using sluice = spawnSluice(
    ['start', '--listen', listen, '--data-dir', `${directory}/data`, '--demo'],
    environment,
  )
  await using browser = await launchBrowser()
  const [, url] = await sluice.line(/^ {2}Console +(\S+)/)
  const visit = await Visit.open(browser, url)
  const row = (table: string, text: RegExp) => visit.rows(table).filter({ hasText: text }).first().waitFor()

  await row('Groups', /^demo-/)
  await expect
    .poll(() => visit.page.getByRole('img', { name: /^Chart/ }).count(), { timeout: 30_000 })
    .toBe(3)
  for (const [path, table, text] of [
    ['/brokers', 'Brokers', /Up/],
    ['/topics', 'Topics', /^demo-orders/],
    ['/topics/demo-payments?from=live', 'Records', /Avro/],
    ['/groups', 'Groups', /Stable/],
    ['/schemas', 'Subjects', /^demo-payments-valueAvro/],
    ['/sql/queries', 'Queries', /Running/],
    ['/connectors', 'Connectors', /Running/],
    ['/replicas', 'Replicas by broker', /^demo-orders/],
  ]) {
    await visit.goTo(path)
    await row(table, text)
  }
  expect(visit.takeProblems()).toEqual([])

  sluice.child.kill('SIGTERM')
  expect((await sluice.exited).code).toBe(0)
})
