/** Double clicks, lost responses, stale forms and removed objects, in Chromium. The tests share a node and its services. */

import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { Client } from '../../../src/client/index.ts'
import { nodeServiceWorld } from '../../../src/services/common/world.ts'
import { startConsole } from '../../../src/services/console/console.ts'
import { consoleClient } from '../../services/console/support.ts'
import { serviceContext } from '../../services/support.ts'
import { launchBrowser, Visit } from './browser.ts'
import { startServices } from './services.ts'

/** An Avro schema. */
const record = (...names: string[]) =>
  JSON.stringify({
    type: 'record',
    name: 'R',
    fields: names.map((name) => ({ name, type: 'int', default: 0 })),
  })

let [browser, services, otherTab] = [null, null, null]
let visit: Visit = null

const button = (name: string) => visit.page.getByRole('button', { name, exact: true }).last()
const recordCount = async (topic: string) => (await otherTab.get('topic', { topic })).body.recordCount
const produce = (topic: string) =>
  otherTab.post('records/produce', { topic, value: { encoding: 'text', text: 'v' }, headers: [] })
const sink = (name: string, topics = 'lines') => ({
  name,
  config: { 'connector.class': 'FileStreamSink', topics, file: `${services.directory}/${name}` },
})

beforeAll(async () => {
  const launching = launchBrowser()
  services = await startServices({ topics: ['clicks', 'lost', 'lines', 'edited', 'ledger', 'live', 'rows'] })
  otherTab = await consoleClient(services.url)
  browser = await launching
  visit = await Visit.open(browser, services.url)
  await visit.page.setViewportSize({ width: 1280, height: 800 })
}, 120_000)

afterAll(async () => {
  await browser?.close()
  await services?.close()
})

describe('a form is executed once', { timeout: 60_000 }, () => {
  it('after a double click, and after two submissions in one turn', async () => {
    await visit.goTo('/topics/clicks')
    await visit.click('Produce')
    await visit.dialog.getByRole('button', { name: 'Produce' }).dblclick()
    await visit.see('Produced offset 0')

    await visit.click('Produce')
    await visit.dialog.locator('form').evaluate((form) => [form.requestSubmit(), form.requestSubmit()])
    await visit.see('Produced offset 1')
    expect(await recordCount('clicks')).toBe(2)
  })

  it('if its response is lost and it is submitted again', async () => {
    await visit.goTo('/topics/lost')
    await visit.page.route('**/records/produce', (route) => route.fetch().then(() => route.abort()), {
      times: 1,
    })
    await visit.click('Produce')
    await visit.dialog.getByRole('button', { name: 'Produce' }).click()
    await visit.see('it is not known whether this was executed')
    await visit.submit('Produce', 'Produced offset 0')
    expect(await recordCount('lost')).toBe(1)
  })

  it('unless the user insists, if the console restarts before it has responded', async () => {
    await otherTab.post('topic/create', { topic: 'restarted', configs: {} })
    let service = await startConsole(serviceContext(services.cluster))
    onTestFinished(() => service.close())
    await using tab = await Visit.open(browser, service.url)
    await tab.goTo('/topics/restarted')
    await tab.page.route('**/records/produce', (route) => route.fetch().then(() => route.abort()), {
      times: 1,
    })
    await tab.click('Produce')
    await tab.click('Produce')
    await tab.see('it is not known whether this was executed')

    await service.close()
    service = await startConsole(serviceContext(services.cluster, { listeners: service.url }))
    await tab.click('Produce')
    await tab.see('The console has restarted')
    expect(await recordCount('restarted')).toBe(1)
    await tab.submit('Produce', 'Produced offset 1')
  })

  it('if an import loses the response to its second batch', async () => {
    await otherTab.post('topic/create', { topic: 'imported', configs: {} })
    await visit.goTo('/topics/imported')
    let batchCount = 0
    await visit.page.route(
      '**/records/import',
      (route) => (++batchCount === 2 ? route.fetch().then(() => route.abort()) : route.continue()),
      { times: 2 },
    )
    await visit.click('Import')
    const buffer = Buffer.from('{"value":"v"}\n'.repeat(5_010))
    await visit.dialog
      .getByLabel('File')
      .setInputFiles({ name: 'records.jsonl', mimeType: 'text/plain', buffer })
    await visit.click('Import')
    await visit.see('5,000 records imported so far, and 10 lines without a response')
    await visit.submit('Import', 'Imported 5,010 records')
    expect(await recordCount('imported')).toBe(5_010)
  })

  it('after a double click on Run, however slow', async () => {
    await services.sql("CREATE STREAM s (n INT) WITH (KAFKA_TOPIC='s', PARTITIONS=1, VALUE_FORMAT='JSON');")
    await visit.goTo('/sql')
    await visit.page.getByRole('textbox', { name: 'Statements' }).fill('INSERT INTO s (n) VALUES (1);')
    await button('Run').hover()
    for (const clickCount of [1, 2]) {
      await visit.page.mouse.down({ clickCount })
      await visit.page.mouse.up({ clickCount })
      await visit.see('Executed 1 statement')
    }
    expect(await recordCount('s')).toBe(1)
  })
})

describe('a stale form is refused', { timeout: 60_000 }, () => {
  async function expectRefusal(submit: string): Promise<void> {
    await visit.dialog.getByRole('button', { name: submit, exact: true }).click()
    await visit.dialog.getByText('has changed since this form was opened').waitFor()
  }

  it('for a config', async () => {
    const config = { type: 'topic', name: 'edited', config: 'segment.ms' }
    await visit.goTo('/topics/edited/configs?search=segment.ms')
    await visit.click('Change segment.ms')
    await visit.fill({ Value: '7200000' })
    await otherTab.post('configs/alter', { ...config, value: '3600000' })
    await expectRefusal('Save')
    expect((await otherTab.get('configs', config)).body).toContainEqual(
      expect.objectContaining({ name: 'segment.ms', value: '3600000' }),
    )
  })

  it('for a connector', async () => {
    await otherTab.post('connector/create', sink('edited'))
    await visit.goTo('/connectors/edited')
    await visit.click('Edit config')
    await otherTab.post('connector/update', sink('edited', 'lines,edited'))
    await expectRefusal('Save')
    expect((await otherTab.get('connector', { name: 'edited' })).body.config.topics).toBe('lines,edited')
  })

  it("for a subject's next version and its compatibility", async () => {
    const register = (schema) =>
      otherTab.post('subject/register', { subject: 'edited', schemaType: 'AVRO', schema, references: [] })
    await register(record('a'))
    await visit.goTo('/schemas/edited')
    await visit.click('New version')
    await register(record('a', 'b'))
    await expectRefusal('Register')

    await visit.click('Cancel')
    await visit.click('Set compatibility')
    await otherTab.post('subject/set-compatibility', { subject: 'edited', compatibility: 'FULL' })
    await expectRefusal('Save')
  })

  async function confirmLater(action: string, topic: string): Promise<void> {
    await otherTab.post('topic/create', { topic, configs: {} })
    await produce(topic)
    await visit.goTo(`/topics/${topic}`)
    await visit.click(action)
    await visit.fill({ 'Type its name to confirm': topic })
    await visit.see('this deletes 1 record')
  }

  it('for the deletion of a topic that was created again', async () => {
    await confirmLater('Delete topic', 'again')
    await otherTab.post('topic/delete', { topic: 'again' })
    await otherTab.post('topic/create', { topic: 'again', configs: {} })
    await produce('again')
    await expectRefusal('Delete')
    expect(await recordCount('again')).toBe(1)
  })

  it('for the records that Empty has not counted', async () => {
    await confirmLater('Empty topic', 'emptied')
    await produce('emptied')
    await visit.submit('Empty', 'except for 1 record that arrived after the count')
    expect(await recordCount('emptied')).toBe(1)
  })

  it('for all but one of several edits that arrive together', async () => {
    const edit = (rate: number) =>
      otherTab.post('quota/alter', {
        entity: { user: 'a' },
        values: { producer_byte_rate: rate },
        seen: '[]',
      })
    const responses = await Promise.all([1_000, 2_000, 3_000].map(edit))
    expect(responses.map(({ status }) => status).sort()).toEqual([200, 409, 409])
  })
})

describe('topics', { timeout: 60_000 }, () => {
  it('take units, and offer Empty only if it can work', async () => {
    await visit.goTo('/topics')
    await visit.click('Create topic')
    await visit.fill({ Name: 'units', Configs: 'retention.ms=7d' })
    await visit.submit('Create', 'Created topic units')
    await button('Empty topic').waitFor()

    await visit.click('Configs')
    await visit.click('Change retention.ms')
    await visit.fill({ Value: '2w' })
    await visit.submit('Save', 'Changed retention.ms')
    await visit.see('1209600000 (14 d)')

    await otherTab.post('topic/create', { topic: 'table', configs: { 'cleanup.policy': 'compact' } })
    await visit.goTo('/topics/table')
    await visit.see('Compacted')
    expect(await button('Empty topic').count()).toBe(0)
  })

  it("show a record's time at 1,280 pixels, beside a long key", async () => {
    const key = { encoding: 'text', text: 'k'.repeat(40) }
    await otherTab.post('records/produce', { topic: 'edited', key, value: key, headers: [] })
    await visit.goTo('/topics/edited')
    await visit.see(key.text)
    await visit.page.getByRole('columnheader', { name: 'Time' }).waitFor()
  })
})

describe('the live view', { timeout: 60_000 }, () => {
  it('resumes where it stopped, and accounts for every record that it does not show', async () => {
    const connection = nodeServiceWorld.connect(serviceContext(services.cluster).connection)
    onTestFinished(() => connection.close())
    await using producer = new Client(connection).producer()
    const send = (value: string, length = 1) =>
      producer.send(
        'live',
        Array.from({ length }, () => ({ value })),
      )
    await visit.goTo('/topics/live?from=live')
    await visit.page.locator('.badge', { hasText: 'Live' }).waitFor()
    await send('before')
    await visit.see('before')

    await visit.click('Stop')
    await send('between')
    await visit.click('Resume')
    await visit.see('between')
    expect(await visit.rows('Records').count()).toBe(2)

    await visit.click('Stop')
    await send('backlog', 1_500)
    await visit.click('Resume')
    await visit.see(/^500 records · [\d,]+ older no longer shown/)
    const accounted = async () =>
      (await visit.page.locator('.scan-status [role=status]').innerText())
        .match(/[\d,]+/g)
        .reduce((total, count) => total + Number(count.replace(',', '')), 0)
    await expect.poll(accounted, { timeout: 20_000 }).toBe(1_502)
  })
})

describe('the overview', { timeout: 60_000 }, () => {
  it('has the cause of each halt, failure and skip, and a missing topic', async () => {
    await otherTab.post('records/produce', {
      topic: 'rows',
      value: { encoding: 'text', text: 'no JSON' },
      headers: [],
    })
    const json = { 'value.converter': 'JsonConverter' }
    for (const [name, topics, more] of [
      ['waiting', 'absent', {}],
      ['halted', 'rows', json],
      ['failed', 'rows', { file: `${services.directory}/no/such/file` }],
      ['skipping', 'rows', { ...json, 'errors.tolerance': 'all' }],
    ])
      await otherTab.post('connector/create', { name, config: { ...sink(name, topics).config, ...more } })

    const problem = (hasText: RegExp) =>
      visit.page.getByRole('listitem').filter({ hasText }).waitFor({ timeout: 40_000 })
    await visit.goTo('/')
    await problem(/halted1 of 1 tasks failed. The record at offset 0 of rows-0/)
    await problem(/failed1 of 1 tasks failed. .*no\/such/)
    await problem(/waitingWaiting for topics that do not exist: absent/)

    await otherTab.post('connector/restart', { name: 'skipping' })
    await visit.click('skipping')
    await visit.see(/^It has skipped 1 record, the last at .*The record at offset 0 of rows-0/)
    await visit.page.locator('.page-header').getByText('Warning').waitFor()
  })
})

describe('a page reports what happened', { timeout: 60_000 }, () => {
  it("to a schema that is unchanged, and trims the subject's name", async () => {
    for (const outcome of [
      /^Registered schema \d+ under spaced$/,
      'version 1 of spaced already has this schema',
    ]) {
      await visit.goTo('/schemas')
      await visit.click('Register a schema')
      await visit.fill({ Subject: 'spaced ', Schema: record('a') })
      await visit.submit('Register', outcome)
    }
    expect((await otherTab.get('subjects')).body).toContain('spaced')
  })

  it('to the abort of a transaction that has just committed, whose records it links to', async () => {
    const connection = nodeServiceWorld.connect(serviceContext(services.cluster).connection)
    onTestFinished(() => connection.close())
    await using producer = new Client(connection).producer({ transactionalId: 'teller' })
    const seen = await producer.beginTransaction()
    await seen.send('ledger', { value: 'undecided' })
    await visit.goTo('/transactions')
    await visit.click('ledger-0')
    await visit.see('undecided')

    await visit.goTo('/transactions')
    await visit.click('Abort teller')
    await seen.commit()
    await visit.click('Abort')
    await visit.see('has committed. Nothing was aborted')
    const next = await producer.beginTransaction()
    await next.send('ledger', { value: 'next' })
    await next.commit()
  })

  it('to a connector and a query that were removed', async () => {
    const header = visit.page.locator('.page-header')
    async function expectRemoval(path: string, remove: () => Promise<unknown>): Promise<void> {
      await visit.goTo(path)
      await header.getByText('Running').waitFor()
      await remove()
      await visit.see('Not found')
      expect(await header.locator('.badge, button').count()).toBe(0)
    }

    await otherTab.post('connector/create', sink('removed'))
    await expectRemoval('/connectors/removed', () => otherTab.post('connector/delete', { name: 'removed' }))
    await services.sql('CREATE STREAM copy AS SELECT * FROM s;')
    const [{ id }] = (await otherTab.get('sql')).body.queries
    await expectRemoval(`/sql/queries/${id}`, () => services.sql(`TERMINATE ${id};`))
  })

  it('to a read that fails: the age of what it shows, and the reason for a part that is missing', async () => {
    const fail = (route) =>
      route.fulfill({ status: 503, json: { message: `No ${route.request().url().split('/').at(-1)}.` } })
    await visit.page.route('**/api/topics/retention', fail)
    await visit.goTo('/topics')
    await visit.see('Parts of this page could not be readNo retention.')

    await visit.page.route('**/api/topics', fail)
    await visit.see(/^Shown as of [\d.]+ m?s agoNo topics\.$/)
    expect(await visit.rows('Topics').count()).toBeGreaterThan(3)
    await visit.page.unrouteAll()
  })
})

describe('what a form says', { timeout: 60_000 }, () => {
  const refusal = async (submit: string) => {
    await visit.dialog.getByRole('button', { name: submit, exact: true }).click()
    return await visit.dialog.getByRole('alert').innerText()
  }

  it.each([
    ['topics/edited/configs', { type: 'topic', name: 'edited' }, 'delivery.delay.ms', '600000'],
    ['topics/edited/configs', { type: 'topic', name: 'edited' }, 'retention.basis', 'timestamp'],
    ['groups/readers/configs', { type: 'group', name: 'readers' }, 'offsets.commit.delay.ms', '100'],
    ['brokers/1', { type: 'broker', name: '1' }, 'errors.deadletterqueue.topic.name.prefix', 'dead.'],
  ])('%s has a config that is hidden until it is set: %j %s', async (path, owner, name, value) => {
    await otherTab.post('group/reset', {
      group: 'readers',
      offsets: [{ topic: 'edited', partition: 0, offset: 0 }],
    })
    await visit.goTo(`/${path}?search=${name}`)
    await visit.click(`Change ${name}`)
    await visit.fill({ Value: value })
    // This one could delete records, so it has a preview.
    if (name === 'retention.basis') await visit.click('Save')
    await visit.submit(name === 'retention.basis' ? 'Save anyway' : 'Save', `Changed ${name}`)
    await using client = new Client({ bootstrap: services.cluster.bootstrap })
    expect((await client.admin.describeConfigs([owner]))[0].configs[name].value).toBe(value)
    // A topic cannot have both of its two configs.
    await client.admin.alterConfigs([{ ...owner, delete: [name] }])
  })

  it('names the field of an empty number, and of a time before 1970', async () => {
    await visit.goTo('/topics/lines/configs?search=retention.ms')
    await visit.click('Change retention.ms')
    await visit.fill({ Value: '' })
    expect(await refusal('Save')).toBe('retention.ms needs a number. To return to the default, reset it.')

    await visit.goTo('/groups/readers')
    await visit.click('Reset offsets')
    await visit.fill({ 'Move to': 'time', Time: '1969-01-01T00:00' })
    await visit.see('The time must not be before 1970.')
  })

  it("names a quota's field, and sets one for a user who has another", async () => {
    await otherTab.post('quota/alter', { entity: { user: 'ann' }, values: { producer_byte_rate: 1_000 } })
    await visit.goTo('/quotas')
    await visit.click('Set a quota')
    await visit.fill({ User: 'ann', Fetch: 'fast' })
    expect(await refusal('Save')).toMatch(/^Fetch: expected bytes/)
    await visit.fill({ Fetch: '0' })
    await visit.click('Save')
    await visit.dialog
      .getByRole('alert')
      .getByText(/Fetch(?!: expected)/)
      .waitFor()

    await visit.fill({ Fetch: '2kB' })
    await visit.submit('Save', 'Set the quotas of user ann')
    expect((await otherTab.get('quotas')).body).toContainEqual({
      entity: { user: 'ann' },
      values: { producer_byte_rate: 1_000, consumer_byte_rate: 2_000 },
    })
  })

  it("drops a schema's error once its check succeeds", async () => {
    await visit.goTo('/schemas')
    await visit.click('Register a schema')
    await visit.fill({ Subject: 'checked-value', Schema: '{' })
    await refusal('Register')
    await visit.fill({ Schema: record('a') })
    await visit.click('Check compatibility')
    await visit.dialog.getByText('Compatible', { exact: true }).waitFor()
    expect(await visit.dialog.getByRole('alert').count()).toBe(0)
  })

  it('has the days of the usage that it shows', async () => {
    const firstDay = () => visit.page.getByLabel('First day (UTC)').inputValue()
    await visit.goTo('/usage')
    const thisMonth = await firstDay()
    await visit.fill({ 'First day (UTC)': '2020-02-01', 'Last day': '2020-02-29' })
    await visit.see('No usage in this period')
    await visit.click('Usage')
    await expect.poll(firstDay).toBe(thisMonth)
  })
})
