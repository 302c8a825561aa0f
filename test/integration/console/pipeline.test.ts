/** Follows docs/start/pipeline-tutorial.md with a real PostgreSQL, and then runs that pipeline from the console. The tests run in order. */
import { symlinkSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { temporaryDirectory } from '../../../src/runtime/node/files/temporary-directory.ts'
import { freePortWith } from '../../cluster/support/free-port.ts'
import { read } from '../../docs/pages.ts'
import { execute } from '../../support/processes.ts'
import { PROGRAM, spawnSluice } from '../../support/sluice.ts'
import { PASSWORD, startPostgres } from '../connectors/servers.ts'

const LISTENERS = ['SCHEMA_REGISTRY', 'KAFKA_REST', 'CONNECT', 'KSQL', 'CONSOLE']
const WAIT = { timeout: 60_000, interval: 200 }

const directory = temporaryDirectory('sluice-pipeline-')
let [postgres, sluice, env] = [null, null, null]

const shell = (script: string) => execute(['sh', '-ec', script], { env })

/** The `sh` blocks, each with the output in the `text` block that follows it. The first starts Sluice. */
const [start, ...steps] = [
  ...read('docs/start/pipeline-tutorial.md').matchAll(/```sh\n([^`]*)```(?:\s*```text\n([^`]*)```)?/g),
].map(([, script, output]) => ({ script, output }))

async function follow(some: typeof steps): Promise<void> {
  for (const { script, output } of some) {
    const local = script
      .replaceAll('localhost', '127.0.0.1')
      .replaceAll('5432', String(postgres.port))
      .replaceAll('=secret', `=${PASSWORD}`)
    const printed = async () => (await shell(local)).replace(/ +$/gm, '').trimEnd()
    if (output === undefined) await shell(local)
    else await expect.poll(printed, WAIT).toBe(output.trimEnd())
  }
}

async function expectOwnTotals(table: string, hour: string): Promise<void> {
  const select = (query: string) => shell(`psql -Atc "${query} ORDER BY 1, 2"`)
  const expected = await select(
    "SELECT shop, date_trunc('hour', placed), count(*), round(sum(amount), 2) FROM orders GROUP BY 1, 2",
  )
  expect(expected.split('\n').length).toBeGreaterThan(100)
  await expect.poll(() => select(`SELECT shop, ${hour}, orders, total FROM ${table}`), WAIT).toBe(expected)
}

/** Three days of orders, with microseconds and with amounts of several scales. */
const addOrders = () =>
  shell(`psql -c "INSERT INTO orders (shop, amount, placed)
    SELECT 'shop ' || n % 3, round(n * 0.37, n % 3), timestamp '2024-03-02' + n * interval '129.600007 seconds'
    FROM generate_series(1, 2000) AS n"`)

beforeAll(async () => {
  const bootstrap = `127.0.0.1:${await freePortWith([0])}`
  sluice = spawnSluice(
    [
      ...start.script.trim().split(' ').slice(1),
      '--listen',
      bootstrap,
      '--data-dir',
      `${directory.path}/data`,
    ],
    {
      ...Object.fromEntries(LISTENERS.map((prefix) => [`${prefix}_LISTENERS`, '127.0.0.1:0'])),
      KSQL_KSQL_STREAMS_STATE_DIR: `${directory.path}/sql`,
    },
  )
  postgres = await startPostgres()
  await postgres.sql('CREATE DATABASE shop')

  const urlOf = async (name: string) =>
    `http://${(await sluice.line(new RegExp(`^${name} listening on (.+)`)))[1]}`
  symlinkSync(PROGRAM, join(directory.path, 'sluice'))
  env = {
    ...process.env,
    PATH: [
      directory.path,
      dirname(process.execPath),
      process.env.PATH,
      `${process.env.CONNECTOR_SERVERS}/bin`,
    ].join(':'),
    PGHOST: '127.0.0.1',
    PGPORT: String(postgres.port),
    PGUSER: 'app',
    PGPASSWORD: PASSWORD,
    PGDATABASE: 'shop',
    SLUICE_BOOTSTRAP: bootstrap,
    SLUICE_CONNECT: await urlOf('connect'),
    SLUICE_SQL: await urlOf('sql'),
  }
}, 180_000)

afterAll(async () => {
  await Promise.all([sluice?.[Symbol.asyncDispose](), postgres?.close()])
  directory.remove()
})

it("shows what the commands print, and its totals equal PostgreSQL's own", { timeout: 240_000 }, async () => {
  const updates = steps.findIndex(({ script }) => script.includes('hourly_now'))
  await follow(steps.slice(0, updates))
  await addOrders()
  await expectOwnTotals('hourly', 'windowstart')

  // The page goes on with its own orders.
  await shell("psql -c 'DELETE FROM orders WHERE id > 5'")
  await follow(steps.slice(updates))
  await addOrders()
  await shell(
    `psql -c "UPDATE orders SET amount = amount + 1, placed = placed - interval '90 minutes' WHERE id % 7 = 0"`,
  )
  await shell("psql -c 'DELETE FROM orders WHERE id % 11 = 0'")
  await expectOwnTotals('hourly_now', 'hour')
})
