/** Imports and dead letters write each record once. In Chromium, on a node with ACLs. */
import { once } from 'node:events'
import { createServer, request } from 'node:http'
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { rangesOf, readRanges } from '../../../src/admin-tools/records/range-reader.ts'
import { Client } from '../../../src/client/index.ts'
import { failureHeaders } from '../../../src/common/dead-letter-headers.ts'
import { startCluster } from '../../../src/embedded/testing.ts'
import { startConsole } from '../../../src/services/console/console.ts'
import { freePort } from '../../cluster/support/free-port.ts'
import { serviceContext } from '../../services/support.ts'
import { launchBrowser, Visit } from './browser.ts'

const OPTIONS = { timeout: 90_000 }
const GRANTS = {
  admin: ['ALL topic *', 'ALL group *', 'ALL transactionalId *', 'ALL cluster kafka-cluster'],
  writer: ['READ topic *', 'WRITE topic *', 'DESCRIBE cluster kafka-cluster'],
}

let [browser, cluster, client, service] = [null, null, null, null]
let [visit, writer]: Visit[] = []

const create = (name: string, configs = {}) => client.admin.createTopics([{ name, partitions: 1, configs }])
const numbers = (length: number) => Array.from({ length }, (_, index) => String(index + 1))
const linesOf = (length: number) => numbers(length).map((value) => JSON.stringify({ key: 'k', value }))

async function recordsIn(topic: string) {
  const { ranges } = await rangesOf(client.admin, { topic })
  return (await Array.fromAsync(readRanges(client, topic, ranges))).flat()
}
const valuesIn = async (topic: string) => (await recordsIn(topic)).map(({ value }) => String(value))

async function choose(user: Visit, lines: string[] | Buffer): Promise<void> {
  const buffer = Buffer.isBuffer(lines) ? lines : Buffer.from(lines.join('\n'))
  await user.dialog
    .getByLabel('File')
    .setInputFiles({ name: 'records.jsonl', mimeType: 'text/plain', buffer })
}

async function openImport(user: Visit, topic: string, lines: string[] | Buffer): Promise<void> {
  await user.goTo(`/topics/${topic}`)
  await user.click('Import')
  await choose(user, lines)
}

/** The console writes the second batch, but its response never arrives. */
async function loseSecondResponse(user: Visit): Promise<void> {
  let batchCount = 0
  await user.page.route('**/records/import', (route) =>
    ++batchCount === 2 ? route.fetch().then(() => route.abort()) : route.continue(),
  )
}

beforeAll(async () => {
  const launching = launchBrowser()
  cluster = await startCluster({
    users: { admin: 'admin', writer: 'writer' },
    acls: [{ user: 'writer', allow: ['READ'], topic: 'unused' }],
  })
  const { brokers, sasl } = cluster.clientOptions()
  client = new Client({ bootstrap: brokers, sasl })
  await client.admin.createAcls(
    Object.entries(GRANTS).flatMap(([user, grants]) =>
      grants.map((grant) => {
        const [operation, resourceType, resourceName] = grant.split(' ')
        return { principal: `User:${user}`, operation, resourceType, resourceName }
      }),
    ),
  )
  service = await startConsole(serviceContext(cluster))
  browser = await launching
  visit = await Visit.open(browser, service.url, 'admin')
  writer = await Visit.open(browser, service.url, 'writer')
}, 120_000)

afterEach(() => visit.page.unrouteAll())

afterAll(async () => {
  await browser?.close()
  await service?.close()
  await client?.close()
  await cluster?.close()
})

describe('an import', OPTIONS, () => {
  it('writes nothing of a file with a bad line, and names that line', async () => {
    await create('checked', { 'cleanup.policy': 'compact', 'max.message.bytes': '100000' })
    const lines = linesOf(5_002)
    const withLast = (line: string) => [...lines, line]
    // With its batch, a value of this length has exactly the limit's size.
    const sized = (length: number) => JSON.stringify({ key: 'k', value: 'x'.repeat(length) })
    await openImport(visit, 'checked', lines)
    for (const [file, reason] of [
      [withLast('{"value":'), 'one JSON object on each line'],
      [withLast('[{"key":"k","value":"v"}]'), 'it starts with'],
      [withLast('{"value":"v"}'), 'no key'],
      [withLast(sized(99_928)), '100001 bytes.*max.message.bytes'],
      [withLast('{"key":"k","value":"v","timestamp":"2999-01-01T00:00Z"}'), 'message.timestamp.after.max.ms'],
      [Buffer.from(withLast('{"key":"ü"}').join('\n'), 'latin1'), 'not UTF-8'],
    ]) {
      await choose(visit, file)
      await visit.click('Import')
      await visit.see(new RegExp(`^Line 5003: .*${reason}.* Nothing was imported\\.$`))
    }
    await choose(visit, [''])
    await visit.click('Import')
    await visit.see('The file has no records.')
    expect(await valuesIn('checked')).toEqual([])

    await choose(visit, Buffer.from(`\ufeff${withLast(sized(99_927)).join('\r\n')}`, 'utf16le'))
    await visit.submit('Import', 'Imported 5,003 records')
    expect((await valuesIn('checked')).slice(0, -1)).toEqual(numbers(5_002))
  })

  it('continues after a lost response and a reload, and only with the same lines', async () => {
    await create('reloaded')
    const lines = linesOf(10_005)
    await loseSecondResponse(visit)
    await openImport(visit, 'reloaded', lines)
    await visit.click('Import')
    await visit.see('5,000 records imported so far, and 5,000 lines without a response')

    await openImport(visit, 'reloaded', lines.slice(1))
    await visit.see('The import of records.jsonl is unfinished')
    await visit.click('Import')
    await visit.see('This file lacks lines that were imported')
    await choose(visit, lines)
    await visit.submit('Import', 'Imported 10,005 records')
    expect(await valuesIn('reloaded')).toEqual(numbers(10_005))
  })

  it("continues to keep each record's partition after a reload", async () => {
    await client.admin.createTopics([{ name: 'placed', partitions: 3 }])
    const lines = numbers(10_020).map((value) => JSON.stringify({ key: value, value, partition: 2 }))
    await loseSecondResponse(visit)
    await openImport(visit, 'placed', lines)
    await visit.dialog.getByLabel("Keep each record's partition").check()
    await visit.click('Import')
    await visit.see('5,000 lines without a response')

    await openImport(visit, 'placed', lines)
    await visit.submit('Import', 'Imported 10,020 records')
    expect(new Set((await recordsIn('placed')).map(({ partition }) => partition))).toEqual(new Set([2]))
  })

  it('names the line that only the broker refuses, and writes only that one from the repaired file', async () => {
    // Without DESCRIBE_CONFIGS, the check does not know that the topic is compacted.
    await create('refusing', { 'cleanup.policy': 'compact' })
    const lines = linesOf(5)
    await openImport(writer, 'refusing', lines.with(2, '{"value":"3"}'))
    await writer.click('Import')
    await writer.see(/^Line 3: .* 4 records imported so far/)
    await choose(writer, lines)
    await writer.submit('Import', 'Imported 5 records')
    expect((await valuesIn('refusing')).sort()).toEqual(numbers(5))
  })

  it('does not repeat a batch whose result was lost with the session', async () => {
    await create('forgotten')
    const lines = linesOf(5_003)
    await loseSecondResponse(visit)
    await openImport(visit, 'forgotten', lines)
    await visit.click('Import')
    await visit.see('3 lines without a response')

    await visit.page.context().clearCookies()
    await visit.goTo('/')
    await visit.logIn('admin', 'admin')
    await visit.heading('Overview').waitFor()
    await openImport(visit, 'forgotten', [...lines, '{"value":"5004"}'])
    await visit.click('Import')
    await visit.see(
      'It is not known whether these lines were written, and they are not sent again: 5001-5003.',
    )
    await visit.submit('Import', /Imported 5,001 records.*5001-5003/)
    expect(await valuesIn('forgotten')).toEqual(numbers(5_004))
  })

  it('does not repeat a batch that the browser has sent again to another console', async () => {
    await create('balanced')
    const other = await startConsole(serviceContext(cluster))
    onTestFinished(() => other.close())
    // The first console fails after it has written a batch. Chromium silently repeats a request whose connection breaks.
    let backend = service.url
    const balancer = createServer((incoming, outgoing) => {
      const { url, method, headers, socket } = incoming
      const forwarded = request(backend + url, { method, headers }, (response) => {
        if (backend === service.url && url.endsWith('/records/import')) {
          backend = other.url
          socket.destroy()
        } else response.pipe(outgoing.writeHead(response.statusCode, response.headers))
      })
      incoming.pipe(forwarded.on('error', () => socket.destroy()))
    })
    const port = await freePort()
    await once(balancer.listen(port, '127.0.0.1'), 'listening')
    onTestFinished(() => balancer.close().closeAllConnections())

    await using user = await Visit.open(browser, `http://127.0.0.1:${port}`, 'admin')
    await openImport(user, 'balanced', linesOf(3))
    await user.click('Import')
    await user.logIn('admin', 'admin')
    await user.heading('balanced').waitFor()

    await openImport(user, 'balanced', linesOf(4))
    await user.click('Import')
    await user.see('they are not sent again: 1-3.')
    await user.submit('Import', /Imported 1 record.*1-3/)
    expect(await valuesIn('balanced')).toEqual(numbers(4))
  })

  it('writes a batch that the console has refused, once the cause is gone', async () => {
    await create('denied')
    const acl = {
      principal: 'User:writer',
      operation: 'WRITE',
      resourceType: 'topic',
      resourceName: 'denied',
    }
    await openImport(writer, 'denied', linesOf(3))
    await client.admin.createAcls([{ ...acl, permission: 'deny' }])
    await writer.click('Import')
    await writer.see(/not authorized.* Nothing was imported/)

    await client.admin.deleteAcls([{ ...acl, permission: 'deny' }])
    await writer.submit('Import', 'Imported 3 records')
    expect(await valuesIn('denied')).toEqual(numbers(3))
  })
})

describe('dead letters', OPTIONS, () => {
  /** Returns their topic. */
  async function lettersOf(source: string, values: string[]): Promise<string> {
    const topic = `dlq.${source}`
    await Promise.all([create(source), create(topic)])
    const failure = { topic: source, partition: 0, timestampMs: 1, groupId: 'billing', attempts: 1 }
    await using producer = client.producer()
    await producer.send(
      topic,
      values.map((value, offset) => ({
        key: `customer-${offset}`,
        value,
        headers: [
          { key: 'trace', value: 't' },
          ...failureHeaders({ ...failure, offset, errorName: 'Error', errorMessage: 'no total' }),
        ],
      })),
    )
    return topic
  }
  const states = async () => (await visit.cells('Records')).map((cells) => cells[1])

  it('are sent as chosen, and then look different', async () => {
    await visit.goTo(`/topics/${await lettersOf('orders', numbers(105))}?from=oldest`)
    await visit.page.getByLabel('Choose offset 1 of partition 0').check()
    await visit.page.getByLabel('Choose offset 3 of partition 0').check()
    await visit.click('Send 2 chosen letters')
    await visit.submit('Send 2 letters', 'Sent 2 dead letters again')
    await expect.poll(async () => (await states()).slice(0, 5), OPTIONS).toEqual(['', 'Sent', '', 'Sent', ''])
    expect(await valuesIn('orders')).toEqual(['2', '4'])
    expect(await visit.violations()).toEqual([])

    await visit.page.getByLabel('Choose the 98 unsent letters in this list').check()
    await visit.click('Send 98 chosen letters')
    await visit.submit('Send 98 letters', 'Sent 98 dead letters again')
    await visit.click('Send all of the topic')
    await visit.submit('Send 5 letters', 'Sent 5 dead letters again')
    expect((await valuesIn('orders')).sort()).toEqual(numbers(105).sort())
  })

  it('go to their source as edited, once, in place of the broken record', async () => {
    const topic = await lettersOf('payments', ['broken', 'other'])
    await visit.goTo(`/topics/${topic}?record=0-0`)
    await visit.click('Edit and resend')
    await visit.fill({ Value: 'fixed' })
    await visit.submit('Send', 'Sent the edited record to payments')
    await expect.poll(states, OPTIONS).toEqual(['', 'Sent'])

    // Another user sends the second letter while its form is open.
    await visit.click('Offset 1 of partition 0')
    await visit.click('Edit and resend')
    const other = await visit.page.context().newPage()
    await other.goto(`${service.url}/topics/${topic}`)
    await other.getByRole('button', { name: 'Send all of the topic' }).click()
    await other.getByRole('button', { name: 'Send 1 letter' }).click()
    await other.getByText('Sent 1 dead letter again').waitFor()
    await other.close()
    await visit.click('Send')
    await visit.see('The edit was not sent: the letter has been sent before')

    const [edited] = await recordsIn('payments')
    expect({
      source: await valuesIn('payments'),
      letters: await valuesIn(topic),
      headers: edited.headers.map(({ key }) => key),
    }).toEqual({ source: ['fixed', 'other'], letters: ['broken', 'other'], headers: ['trace'] })
  })

  it('are not mistaken for those of a topic that is created again', async () => {
    const topic = await lettersOf('refunds', ['broken'])
    const createAgain = async (value: string) => {
      await client.admin.deleteTopics([topic, 'refunds'])
      await lettersOf('refunds', [value])
    }
    const refusal = `Topic ${topic} was deleted and created again, so it has other letters.`
    await visit.goTo(`/topics/${topic}?record=0-0`)
    await visit.click('Edit and resend')
    await visit.fill({ Value: 'fixed' })
    await createAgain('second')
    await visit.click('Send')
    await visit.see(refusal)

    await visit.goTo(`/topics/${topic}?record=0-0`)
    await visit.click('Send back to refunds')
    await visit.see('1 dead letter to topic refunds')
    await createAgain('third')
    await visit.click('Send 1 letter')
    await visit.see(refusal)

    // The drawer stays open, and its record is cached.
    await visit.goTo(`/topics/${topic}?record=0-0`)
    await visit.dialog.getByText('third').waitFor()
    await createAgain('fourth')
    await visit.rows('Records').getByText('fourth').waitFor()
    await visit.click('Edit and resend')
    await visit.submit('Send', 'Sent the edited record to refunds')
    expect(await valuesIn('refunds')).toEqual(['fourth'])
  })

  it('show their value on a phone', async () => {
    const value = '{"order":131337,"total":null}'
    await visit.page.setViewportSize({ width: 380, height: 800 })
    await visit.goTo(`/topics/${await lettersOf('phones', [value])}`)
    const cell = visit.rows('Records').locator('.two-lines', { hasText: value })
    const isWhole = () =>
      cell.evaluate(
        (element) =>
          element.scrollHeight <= element.clientHeight && element.getBoundingClientRect().right <= innerWidth,
      )
    await expect.poll(isWhole, { timeout: 10_000 }).toBe(true)
    await visit.page.setViewportSize({ width: 1440, height: 900 })
  })

  it('cannot be sent by a user who may not see which have been, and that user cannot delete the topic', async () => {
    await writer.goTo(`/topics/${await lettersOf('guarded', ['a'])}`)
    await writer.see('It is not known which dead letters have been sent.')
    expect(await writer.page.getByRole('button', { name: /^Send/ }).count()).toBe(0)
    for (const name of ['Empty topic', 'Delete topic'])
      await writer.page.getByRole('button', { name, disabled: true }).waitFor()
  })
})
