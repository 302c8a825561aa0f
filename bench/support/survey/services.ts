/** The survey's rows of the console, the registry, Connect and the mirror. */
import assert from 'node:assert/strict'
import { insertOrders, ordersTable } from '../../../test/integration/connectors/pipeline.ts'
import { startMysql } from '../../../test/integration/connectors/servers.ts'
import { launchBrowser } from '../../../test/integration/console/browser.ts'
import { Driver } from '../../../test/services/connect/connectors/iceberg/driver.ts'
import { workerApi } from '../../../test/services/connect/support.ts'
import { httpClient, spawnService } from '../../../test/services/support.ts'
import { spawnSluice } from '../../../test/support/sluice.ts'
import { type Case, type Lab, read, timed, times, waitFor } from './lab.ts'

/** `request` must need the service's leader. */
const restart = (service: string, label: string, request: string, body?: object): Case => ({
  name: `${label}: restart until it has a leader`,
  baseline: "The REST Proxy's",
  size: 10,
  async prepare(lab, size) {
    await lab.client.admin.createTopics(times(size, () => ({ name: lab.newName() })))
    const restarting = async (name: string, first: string, firstBody?: object) => {
      const startMs = performance.now()
      await using started = await spawnService(name, [lab.bootstrap])
      await waitFor('an answer', async () => (await httpClient(started.url)(first, firstBody)).status === 200)
      const ms = performance.now() - startMs
      await started.kill('SIGTERM')
      return ms
    }
    await restarting(service, request, body)
    return {
      run: () => restarting(service, request, body),
      baseline: () => restarting('rest', 'GET /topics'),
    }
  },
})

async function timeConnector(lab: Lab, config: object, work: () => Promise<unknown>): Promise<number> {
  const { url } = await lab.service('connect', '--set', `allowed.directories=${lab.directory}`)
  const [worker, name] = [workerApi(url), lab.newName()]
  const ms = await timed(async () => {
    await worker.create(name, {
      'key.converter': 'StringConverter',
      'value.converter.schemas.enable': false,
      ...config,
    })
    await work().catch(async (cause) => {
      throw new Error(JSON.stringify(await worker.status(name)), { cause })
    })
  })
  await worker.call(`DELETE /connectors/${name}`)
  return ms
}

export const serviceCases: Case[] = [
  {
    name: 'Console: export as CSV',
    baseline: 'As JSON lines',
    size: 6_000,
    async prepare(lab, size) {
      const [{ url }, topic] = [await lab.service('console'), await lab.topic(size)]
      const download = (format: string) => () =>
        timed(async () => {
          const response = await fetch(
            `${url}/api/records/export?topic=${topic}&from=oldest&format=${format}`,
          )
          assert.ok((await response.text()).split('\n').length > size)
        })
      return { run: download('csv'), baseline: download('jsonl') }
    },
  },
  {
    name: 'Console: page of topics, in Chromium',
    baseline: 'The page of brokers',
    size: 200,
    async prepare(lab, size) {
      const { url } = await lab.service('console')
      const browser = await lab.once('browser', async () => lab.cleanup.use(await launchBrowser()))
      const missing = size - (await lab.client.admin.listTopics()).length
      await lab.client.admin.createTopics(times(missing, () => ({ name: lab.newName() })))
      const open = (path: string, text: string) => async () => {
        await using page = await browser.newPage()
        return await timed(async () => {
          await page.goto(url + path, { waitUntil: 'commit' })
          await page.waitForFunction((wanted) => document.body?.textContent.includes(wanted), text)
        })
      }
      return {
        run: open('/topics', `${size.toLocaleString('en-US')} topics`),
        baseline: open('/brokers', lab.bootstrap),
      }
    },
  },
  {
    name: 'Registry: one more version of a subject',
    baseline: 'A second version',
    size: 20,
    async prepare(lab, size) {
      const call = httpClient((await lab.service('registry')).url)
      const register = (subject: string) =>
        timed(async () => {
          const names = [...times(20, (index) => `f${index}`), lab.newName()]
          const fields = names.map((name) => ({ name, type: ['null', 'string'], default: null }))
          const schema = JSON.stringify({ type: 'record', name: 'Order', fields })
          assert.equal((await call(`POST /subjects/${subject}/versions`, { schema })).status, 200)
        })
      const subject = lab.newName()
      for (let version = 0; version < size; version++) await register(subject)
      const second = async (fresh = lab.newName()) => (await register(fresh)) && (await register(fresh))
      return { run: () => register(subject), baseline: second }
    },
  },
  restart('registry', 'Registry', 'PUT /config', { compatibility: 'FULL' }),
  restart('connect', 'Connect', 'PUT /connectors/sink/config', {
    'connector.class': 'FileStreamSink',
    topics: 'none',
  }),
  {
    name: 'Connect: rows from MySQL',
    baseline: "MySQL's client prints them, and the client sends as many",
    size: 10_000,
    async prepare(lab, size) {
      const mysql = await lab.once('mysql', async () =>
        lab.cleanup.adopt(await startMysql(), (one) => one.close()),
      )
      const table = lab.newName()
      await mysql.sql(ordersTable(table))
      await insertOrders(mysql, table, 0, size)
      const config = {
        'connector.class': 'JdbcSource',
        'table.whitelist': table,
        mode: 'bulk',
        'poll.interval.ms': 3_600_000,
      }
      return {
        run: (prefix = lab.newName()) =>
          timeConnector(lab, { ...mysql.config, ...config, 'topic.prefix': prefix }, async () => {
            await waitFor('its topic', async () =>
              (await lab.client.admin.listTopics()).includes(prefix + table),
            )
            await read(lab.client, [prefix + table], size)
          }),
        baseline: () =>
          timed(async () =>
            lab.topic((await mysql.print(`SELECT id, big, amount, at, note FROM ${table}`)).length),
          ),
      }
    },
  },
  {
    name: 'Connect: records to Iceberg, with a commit each second',
    baseline: 'The client copies them',
    size: 30_000,
    async prepare(lab, size) {
      const topic = await lab.topic(size)
      const run = () => {
        const table = {
          'iceberg.catalog.type': 'hadoop',
          'iceberg.catalog.warehouse': lab.directory,
          'iceberg.tables': lab.newName(),
        }
        const observer = new Driver(table)
        const rowCount = async () =>
          Number((await observer.table())?.metadata.snapshots.at(-1)?.summary['total-records'])
        const config = {
          'connector.class': 'IcebergSink',
          topics: topic,
          'iceberg.tables.auto-create-enabled': true,
          'iceberg.control.commit.interval-ms': 1_000,
        }
        return timeConnector(lab, { ...table, ...config }, () =>
          waitFor('every row', async () => (await rowCount()) === size),
        )
      }
      return { run, baseline: () => lab.copy([topic], size) }
    },
  },
  {
    name: 'Mirror: first copy of small topics',
    baseline: 'The client creates and fills them',
    size: 30,
    async prepare(lab, size) {
      const create = async ({ client }, prefix: string) => {
        const names = times(size, (index) => prefix + index)
        await client.admin.createTopics(names.map((name) => ({ name })))
        await using producer = client.producer()
        await Promise.all(
          names.map((name) =>
            producer.send(
              name,
              times(10, () => ({ value: name })),
            ),
          ),
        )
        return names
      }
      const target = await lab.once('target', () => lab.broker())
      const run = async (prefix = lab.newName()) => {
        const names = await create(lab, prefix)
        const startMs = performance.now()
        await using _mirror = spawnSluice(
          `mirror --from ${lab.bootstrap} --to ${target.bootstrap} --topics ${prefix}.* --name ${prefix}`.split(
            ' ',
          ),
        )
        const exists = (name: string) => name.startsWith(prefix)
        await waitFor(
          'the topics',
          async () => (await target.client.admin.listTopics()).filter(exists).length >= size,
        )
        await read(target.client, names, 10 * size)
        return performance.now() - startMs
      }
      return { run, baseline: () => timed(() => create(target, lab.newName())) }
    },
  },
]
