/** Creates a built-in connector in its form, sees it work, breaks it, and reads its failure on its page. */
import { expect } from 'vitest'
import { rangesOf, readRanges } from '../../../src/admin-tools/records/range-reader.ts'
import { Client } from '../../../src/client/index.ts'
import { startCluster } from '../../../src/embedded/testing.ts'
import { temporaryDirectory } from '../../../src/runtime/node/files/temporary-directory.ts'
import { startConsole } from '../../../src/services/console/console.ts'
import { startWorker } from '../../services/connect/support.ts'
import { serviceContext } from '../../services/support.ts'
import { launchBrowser, Visit } from './browser.ts'

export interface FormCase {
  /** As the form lists it. Without `Connector`, it also names the connector, and a sink's topic. */
  readonly plugin: string
  readonly fields: Record<string, string>
  /** Resolves to text that has `teapot`, once that record or row has arrived. */
  delivered(): Promise<string> | string
  /** For a source. A sink gets a record that is not JSON, and then skips it. */
  sabotage?(): unknown
  readonly failure?: string | RegExp
}

export const eventually = (read) => expect.poll(read, { timeout: 60_000, interval: 100 })

export const itemRecord = (item: string) => ({
  value: JSON.stringify({
    schema: { type: 'struct', fields: [{ field: 'item', type: 'string' }] },
    payload: { item },
  }),
})

export async function startForms(workerConfigs = {}) {
  const directory = temporaryDirectory('console-forms-')
  const [browser, cluster] = await Promise.all([launchBrowser(), startCluster()])
  const client = new Client({ bootstrap: cluster.bootstrap })
  const producer = client.producer()
  const worker = await startWorker(cluster, { 'allowed.directories': directory.path, ...workerConfigs })
  const service = await startConsole(serviceContext(cluster, { 'connect.url': worker.url }))
  const visit = await Visit.open(browser, service.url)
  await visit.page.setViewportSize({ width: 1280, height: 800 })

  /** Some fields are among the further configs, and a label may end in "(required)". */
  async function fill(fields: Record<string, string>): Promise<void> {
    const more = visit.dialog.locator('details', { hasText: 'more configs' })
    if ((await more.getAttribute('open')) === null) await more.locator('summary').click()
    for (const [name, value] of Object.entries(fields)) {
      const field = visit.dialog.getByLabel(new RegExp(`^${RegExp.escape(name)}( \\(required\\))?$`))
      if (await field.evaluate((element) => element.tagName === 'SELECT')) await field.selectOption(value)
      else await field.fill(value)
    }
  }

  async function open(name: string, plugin: string, fields: Record<string, string>): Promise<void> {
    await visit.goTo('/connectors')
    await visit.click('Create connector')
    await visit.fill({ Name: name, Plugin: `${plugin}Connector` })
    await fill(fields)
  }

  async function check({ plugin, fields, delivered, sabotage, failure }: FormCase): Promise<void> {
    const isSink = plugin.endsWith('Sink')
    if (isSink) {
      await client.admin.createTopics([{ name: plugin, partitions: 1 }])
      await producer.send(plugin, itemRecord('teapot'))
    }
    await open(plugin, plugin, { ...(isSink && { topics: plugin }), ...fields })
    if (isSink) await visit.see('Converters that fit')
    await visit.submit('Create', `Created connector ${plugin}`)
    await eventually(delivered).toContain('teapot')
    await visit.page.getByRole('table', { name: 'Tasks' }).getByText('Running').waitFor()

    if (!isSink) {
      await sabotage()
      return await visit.page
        .locator('.notice', { hasText: /^(Task 0|Connector)/ })
        .getByText(failure)
        .first()
        .waitFor({ timeout: 60_000 })
    }
    await producer.send(plugin, [{ value: 'not JSON' }, itemRecord('saucer')])
    await visit.page
      .getByRole('alert')
      .getByText(`The record at offset 1 of ${plugin}-0 failed`)
      .first()
      .waitFor()
    await visit.click(`Skip offset 1 of ${plugin}-0`)
    await visit.submit('Skip', 'Skipping offset 1')
    await eventually(delivered).toContain('saucer')
  }

  return {
    directory: directory.path,
    client,
    worker,
    visit,
    open,
    fill,
    check,
    /** The values of a topic, as one text. */
    async read(topic: string) {
      const values = []
      const { ranges } = await rangesOf(client.admin, { topic })
      for await (const batch of readRanges(client, topic, ranges))
        values.push(...batch.map(({ value }) => String(value)))
      return values.join()
    },
    async close() {
      await Promise.all([browser.close(), service.close(), worker.close(), client.close()])
      await cluster.close()
      directory.remove()
    },
  }
}

/** The fields of a capture of the table `items`. */
export function captureFields(
  server,
  prefix: string,
  namespace: string,
  password: string,
): Record<string, string> {
  return {
    'topic.prefix': prefix,
    'database.hostname': '127.0.0.1',
    'database.port': String(server.port),
    'database.user': 'app',
    'database.password': password,
    'table.include.list': `${namespace}.items`,
  }
}

export const createItems = (server, table = 'items') =>
  server.sql(
    `CREATE TABLE ${table} (id INT PRIMARY KEY, item VARCHAR(20)); INSERT INTO ${table} VALUES (1, 'teapot')`,
  )
