/** The Connect pages in Chromium. The tests share a connector, and run in order. */

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Route } from 'playwright-core'
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest'
import { Client } from '../../../src/client/index.ts'
import { startCluster } from '../../../src/embedded/testing.ts'
import { temporaryDirectory } from '../../../src/runtime/node/files/temporary-directory.ts'
import { startWorker } from '../../services/connect/support.ts'
import { spawnService } from '../../services/support.ts'
import { launchBrowser, Visit } from './browser.ts'

const NAME = '<img src=x onerror=alert(1)>/é'
const directory = temporaryDirectory('console-connect-')
const file = join(directory.path, 'out')
const CONFIG = {
  'connector.class': 'FileStreamSink',
  topics: 'lines',
  file,
  '_api.token': 'top-secret',
}
let [browser, cluster, client, worker, service] = [null, null, null, null, null]
let visit: Visit = null

const eventually = (read) => expect.poll(read, { timeout: 20_000, interval: 50 })

async function enter(config: object): Promise<void> {
  await visit.dialog.getByLabel('Edit as JSON').check()
  await visit.dialog.getByRole('textbox', { name: 'Config', exact: true }).fill(JSON.stringify(config))
}

/** A page refreshes when it becomes visible, which is sooner than by its timer. */
async function whenWorkerSays(state: string, taskCount: number): Promise<void> {
  await worker.tasksAre(encodeURIComponent(NAME), state, taskCount)
  await visit.page.evaluate('document.dispatchEvent(new Event("visibilitychange", { bubbles: true }))')
}

beforeAll(async () => {
  const launching = launchBrowser()
  cluster = await startCluster({
    records: { lines: ['not JSON'] },
    topics: ['numbers', 'a.kept', 'a.old', 'b.kept', 'b.old'],
  })
  client = new Client({ bootstrap: cluster.bootstrap })
  worker = await startWorker(cluster, { 'allowed.directories': directory.path })
  service = await spawnService('console', cluster.bootstrap, '--connect', worker.url)
  browser = await launching
  visit = await Visit.open(browser, service.url)
})

afterEach(() => expect(visit.takeProblems()).toEqual([]))

afterAll(async () => {
  await Promise.all([browser?.close(), service?.[Symbol.asyncDispose](), worker?.close(), client?.close()])
  await cluster?.close()
  directory.remove()
})

it('creates a connector only with a valid config, and shows why its task fails', async () => {
  await visit.click('Connectors')
  await visit.click('Create connector')
  await visit.fill({ Name: NAME, Plugin: 'FileStreamSinkConnector' })
  await visit.dialog.getByText('The topics to consume.', { exact: true }).waitFor()
  await visit.click('Create')
  await visit.dialog
    .getByRole('textbox', { name: 'topics', exact: true, description: /set exactly one/ })
    .waitFor()
  expect(await visit.violations()).toEqual([])

  await visit.fill({ topics: 'lines', 'errors.tolerance': 'all', 'value.converter': 'JsonConverter' })
  await visit.dialog.getByLabel('value.converter.schemas.enable').waitFor()
  await visit.dialog.getByLabel('Edit as JSON').check()
  await visit.see('"errors.tolerance": "all"')
  await enter({ name: NAME, config: { ...CONFIG, 'tasks.max': 1 } })
  await visit.click('Create')
  await visit.see('on offset 0 of lines-0')
  await visit.submit('Create anyway', `Created connector ${NAME}`)
  await whenWorkerSays('FAILED', 1)
  await visit.page.getByRole('alert').getByText('Task 0').waitFor()
  await visit.checkAccessibility()
})

it('shows the failed connector on the overview', async () => {
  await visit.click('Overview')
  await visit.see('1 of 1 tasks failed.')
  expect(await visit.page.getByText('Healthy').count()).toBe(0)
  await visit.checkAccessibility()
  await visit.click(NAME)
})

it('edits the config without showing its secret', async () => {
  await visit.click('Config')
  await visit.see('[hidden]')
  await visit.click('Edit config')
  await visit.fill({ 'value.converter': 'StringConverter' })
  await visit.submit('Save', 'Updated connector')
  await eventually(() => readFileSync(file, 'utf8')).toBe('not JSON\n')
  expect(await visit.page.content()).not.toContain('top-secret')
})

it('pauses, stops, resets, resumes and restarts it', async () => {
  for (const [button, message, state, taskCount] of [
    ['Pause', 'Pausing', 'PAUSED', 1],
    ['Stop', 'Stopping', 'STOPPED', 0],
  ]) {
    await visit.click(button)
    await visit.submit(button, message)
    await whenWorkerSays(state, taskCount)
  }
  await visit.click('Offsets')
  await visit.see('{"kafka_offset":1}')
  await visit.click('Reset offsets')
  await visit.fill({ 'Type its name to confirm': NAME })
  await visit.submit('Reset', 'Reset the offsets')
  await visit.click('Resume')
  await visit.submit('Resume', 'Resuming')
  await whenWorkerSays('RUNNING', 1)
  await eventually(() => readFileSync(file, 'utf8')).toBe('not JSON\nnot JSON\n')
  await visit.click('Restart')
  await visit.submit('Restart', 'Restarting connector')
})

it('lists connectors and plugins, and deletes after asking', async () => {
  await visit.click('Plugins')
  await visit.click('org.apache.kafka.connect.file.FileStreamSourceConnector')
  await visit.see('batch.size')
  await visit.checkAccessibility()
  await visit.click('Plugins')
  await visit.page
    .getByRole('link', { name: /JdbcSourceConnector/ })
    .first()
    .click()
  await visit.see(/Values: .*bulk/)
  await visit.click('Connectors')
  await eventually(async () => (await visit.cells('Connectors'))[0]?.slice(0, 5)).toEqual([
    NAME,
    'Running',
    '1 of 1',
    'sink',
    'FileStreamSink',
  ])
  expect(await visit.violations()).toEqual([])
  await visit.click(NAME)
  await visit.click('Delete connector')
  await visit.heading(`Delete connector ${NAME}?`).waitFor()
  await visit.fill({ 'Type its name to confirm': NAME })

  // A poll that has started before the deletion reaches the console after it.
  const poll = await new Promise<Route>((resolve) =>
    visit.page.route('**/api/connector?*', resolve, { times: 1 }),
  )
  await visit.page.route('**/api/connector/delete', async (route) => {
    const response = await route.fetch()
    await poll.continue()
    await poll.request().response()
    await route.fulfill({ response })
  })
  await visit.submit('Delete', 'Deleted connector')
  await visit.see('No connectors')
})

describe('a sink', () => {
  const FILE_SINK = { 'connector.class': 'FileStreamSink', 'key.converter': 'StringConverter' }
  const send = (topic: string, ...values: string[]) =>
    client.producer().send(
      topic,
      values.map((value) => ({ value, partition: 0 })),
    )
  const figure = (name: string) => () =>
    visit.page.locator('.figures > div', { hasText: name }).locator('dd').first().innerText()
  const topics = async () => (await visit.cells('Topics')).map(([, name]) => name).sort()

  it('that has halted says how to go on, and skips only that record', async () => {
    const path = join(directory.path, 'halting')
    await send('numbers', '1', 'one {', '2', 'two {', '3')
    await worker.create('halting', {
      ...FILE_SINK,
      topics: 'numbers',
      file: path,
      'value.converter.schemas.enable': false,
      'errors.deadletterqueue.topic.name': 'numbers.dead',
      'errors.deadletterqueue.topic.replication.factor': 1,
    })
    await visit.goTo('/connectors/halting')
    await visit.see('To go on, edit the config')
    await visit.checkAccessibility()
    for (const offset of [1, 3]) {
      await visit.click(`Skip offset ${offset} of numbers-0`)
      await visit.see('A copy goes to topic numbers.dead')
      await visit.submit('Skip', `Skipping offset ${offset}`)
    }
    await eventually(() => readFileSync(path, 'utf8')).toBe('1\n2\n3\n')
    await visit.goTo('/topics/numbers.dead')
    await eventually(() => visit.rows('Records').count()).toBe(2)
  })

  it.each([
    ['topics', 'a.kept,a.old', 'a.kept'],
    ['topics.regex', 'b\\..*', 'b\\.kept'],
  ])('has the topics and the lag of its present %s', async (key, before, after) => {
    const name = before.charAt(0)
    const config = { ...FILE_SINK, file: join(directory.path, name), 'value.converter': 'StringConverter' }
    for (const topic of ['kept', 'old']) await send(`${name}.${topic}`, topic)
    await worker.create(name, { ...config, [key]: before })
    await eventually(async () =>
      (await client.admin.listGroupOffsets(`connect-${name}`)).map(({ offset }) => offset),
    ).toEqual([1, 1])

    await worker.create(name, { ...config, [key]: after, file: `${config.file}.new` })
    await send(`${name}.kept`, 'later')
    await eventually(() => readFileSync(`${config.file}.new`, 'utf8')).toBe('later\n')
    await send(`${name}.old`, 'unread', 'unread')
    await visit.goTo('/groups')
    await eventually(async () =>
      (await visit.cells('Groups')).find(([id]) => id === `connect-${name}`),
    ).toContain('2')
    await visit.goTo(`/connectors/${name}`)
    await eventually(topics).toEqual([`${name}.kept`])
    expect(await figure('Lag')()).toBe('0')
  })
})

it('asks before Escape discards the form, and drops an error once the config is valid', async () => {
  await visit.goTo('/connectors')
  await visit.click('Create connector')
  await visit.fill({ Name: 'draft', Plugin: 'FileStreamSinkConnector' })
  await visit.click('Create')
  await visit.see('Nothing was stored.')
  for (let count = 0; count < 3; count++) await visit.page.keyboard.press('Escape')
  await visit.click('Keep editing')

  await visit.fill({ topics: 'lines', file, 'value.converter': 'StringConverter' })
  await visit.click('Validate')
  await visit.see('The config is valid')
  expect(await visit.dialog.getByRole('alert').count()).toBe(0)
  await visit.page.keyboard.press('Escape')
  await visit.click('Discard')
  await visit.page.getByRole('dialog').waitFor({ state: 'detached' })
})
