/** What users with few rights see in Chromium, on a secured cluster with every service. */
import { readFileSync } from 'node:fs'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { usePlatform } from '../../services/security/platform.ts'
import { launchBrowser, Visit } from './browser.ts'

const platform = usePlatform()
const browser = await launchBrowser()
const eventually = (read) => expect.poll(read, { timeout: 20_000 })
const visitWith = async (...acls: string[]) =>
  Visit.open(browser, platform.urls.console, (await platform.user(...acls)).name)

beforeAll(async () => {
  await platform.client.admin.createTopics(['orders', 'lines'].map((name) => ({ name, partitions: 1 })))
  await platform.producer.send('orders', { key: 'ada', value: '{"item":"teapot"}' })
  await platform.producer.send('lines', { value: 'text' })
  await platform.admin.sql('POST /ksql', {
    ksql: "CREATE STREAM orders (item STRING) WITH (kafka_topic='orders', value_format='JSON');",
  })
})
afterAll(() => browser.close())

it('disables what a reader may not do, gives the reason, and runs their query', async () => {
  await using visit = await visitWith('READ topic orders')
  const button = (name: string, state = {}) => visit.page.getByRole('button', { name, exact: true, ...state })
  await visit.goTo('/topics/orders')
  for (const [name, right] of Object.entries({
    'Delete topic': 'DELETE',
    'Empty topic': 'DELETE',
    Produce: 'WRITE',
    Import: 'WRITE',
  }))
    await button(name, {
      disabled: true,
      description: `To do this, you need ${right} on topic orders.`,
    }).waitFor()
  expect(await button('Export').isEnabled()).toBe(true)

  await button('Delete topic').focus()
  await visit.page.keyboard.press('Enter')
  await visit.dialog.getByText('you need DELETE').waitFor()
  expect(await visit.violations()).toEqual([])

  await visit.goTo('/sql')
  const editor = visit.page.getByRole('textbox', { name: 'Statements' })
  await editor.press('ControlOrMeta+a')
  await visit.page.keyboard.insertText('SELECT * FROM orders;')
  await visit.click('Run')
  await visit.see('teapot')
  expect(visit.takeProblems()).toEqual([])

  await visit.goTo('/users')
  await button('Create user', { disabled: true }).waitFor()
})

it("fills in a sink's converters, and keeps those that the user chose", async () => {
  await using visit = await visitWith('ALTER cluster', 'READ topic *')
  const file = `${platform.directory}/orders.txt`
  const converter = () => visit.dialog.getByLabel('value.converter', { exact: true }).inputValue()
  await visit.click('Connectors')
  await visit.click('Create connector')
  await visit.fill({ Name: 'first', Plugin: 'FileStreamSinkConnector', topics: 'lines', file })
  await eventually(converter).toContain('StringConverter')
  await visit.fill({ topics: 'orders' })
  await eventually(converter).toContain('JsonConverter')

  await visit.fill({ 'key.converter': 'ByteArrayConverter', topics: 'lines' })
  await visit.see('fit a record of lines')
  await visit.click('Validate')
  await visit.see('set value.converter=StringConverter')
  expect(await visit.violations()).toEqual([])

  await visit.fill({ topics: 'orders' })
  await visit.submit('Create', 'Created connector first')
  await eventually(() => readFileSync(file, 'utf8')).toContain('teapot')
  expect(visit.takeProblems()).toEqual([])
})

it('shows a user with one topic every page, with no error but a refusal', async () => {
  await using visit = await visitWith('READ topic orders')
  for (const [path, text] of [
    ['/', 'This covers only the topics that you may describe'],
    ['/brokers', 'Broker 1'],
    ['/brokers/1', 'You are not authorized to see this'],
    ['/replicas', 'orders'],
    ['/topics', 'orders'],
    ['/topics/orders/configs', 'You are not authorized to see this'],
    ['/groups', 'No groups'],
    ['/sql/sources', 'ORDERS'],
    ['/pipelines', 'Connectors are missing'],
    ['/connectors', 'You are not authorized to see this'],
    ['/acls', 'You are not authorized to see this'],
    ['/quotas', 'You are not authorized to see this'],
    ['/transactions', 'No open transactions'],
    ['/usage', 'You are not authorized to see this'],
  ]) {
    await visit.goTo(path)
    await visit.page.getByRole('main').getByText(text).first().waitFor()
    expect(await visit.page.getByRole('link', { name: 'lines', exact: true }).count()).toBe(0)
  }
  expect(visit.takeProblems().filter((problem) => !problem.includes('status of 403'))).toEqual([])
})

it('disables Delete and Abort for a user who may only describe', async () => {
  const producer = platform.client.producer({ transactionalId: 'billing' })
  onTestFinished(() => producer.close())
  const transaction = await producer.beginTransaction()
  await transaction.send('lines', { value: 'open' })
  const describing = ['DESCRIBE cluster', 'DESCRIBE topic lines', 'DESCRIBE transactionalId billing']
  for (const [more, disabled] of [
    [[], true],
    [['DELETE cluster', 'WRITE transactionalId billing'], false],
  ]) {
    await using visit = await visitWith(...describing, ...more)
    for (const [path, name] of [
      ['/topics/lines', 'Delete topic'],
      ['/transactions', 'Abort billing'],
    ]) {
      const checked = visit.page.waitForResponse(/denials\?scope=t/)
      await visit.goTo(path)
      expect(
        Object.keys(await (await checked).json()).some((ability) => /:(delete|abort)$/.test(ability)),
      ).toBe(disabled)
      await visit.page.getByRole('button', { name, exact: true, disabled }).waitFor()
    }
  }
  // Checking the right has not ended it.
  await transaction.commit()
})
