/** Logins, users, ACLs, quotas, masks and connectors' passwords in Chromium, on a cluster with TLS. */
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { exportJWK, generateKeyPair, SignJWT } from 'jose'
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { Client } from '../../../src/client/index.ts'
import { startCluster } from '../../../src/embedded/testing.ts'
import { produce } from '../../../src/protocol/messages/produce.ts'
import { buildBatch } from '../../../src/protocol/records/builder.ts'
import { nodeServiceWorld } from '../../../src/services/common/world.ts'
import { startConnect } from '../../../src/services/connect/connect.ts'
import { startConsole } from '../../../src/services/console/console.ts'
import { httpClient, serviceContext } from '../../services/support.ts'
import { launchBrowser, Visit } from './browser.ts'

const CARD = '4111111111111111'
const MECHANISMS = ['scram-sha-256', 'scram-sha-512']
const tokenKeys = await generateKeyPair('ES256')
const resources = []
/** What the mock server of the HTTP sink has received. */
const received = []
let [browser, cluster, client, url, connect, sinkHost] = [null, null, null, null, null, null]
let visit: Visit = null

const eventually = (read) => expect.poll(read, { timeout: 20_000 })
const setPassword = (user, password, mechanisms = MECHANISMS) =>
  client.admin.setCredentials(mechanisms.map((mechanism) => ({ user, mechanism, password })))

function clientOf(username, password, mechanism = 'scram-sha-512') {
  const own = new Client({
    bootstrap: cluster.bootstrap,
    ssl: cluster.clientOptions().ssl,
    sasl: { mechanism, username, password },
  })
  onTestFinished(() => own.close())
  return own
}

/** Submits the open dialog, expects this refusal, and closes the dialog. */
async function expectRefusal(button: string, message: string): Promise<void> {
  await visit.dialog.getByRole('button', { name: button, exact: true }).click()
  await visit.dialog.getByRole('alert').getByText(message).waitFor()
  await visit.click('Cancel')
  expect(visit.takeProblems()).toEqual([expect.stringMatching(/status of 40[09]/)])
}

beforeAll(async () => {
  const launching = launchBrowser()
  const jwks = JSON.stringify({ keys: [{ ...(await exportJWK(tokenKeys.publicKey)), kid: 'k' }] })
  const provider = createServer((_request, response) => response.end(jwks)).listen(0, '127.0.0.1')
  await once(provider, 'listening')
  cluster = await startCluster({
    tls: true,
    users: { operator: 'operator' },
    acls: [
      { user: 'operator', allow: ['ALL'], cluster: true },
      { user: 'operator', allow: ['ALL'], topic: '*' },
    ],
    topics: ['payments', 'hooks'],
    configs: {
      'sasl.plain.scram.users.enable': true,
      'connection.failed.authentication.delay.ms': 0,
      'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER',
      'sasl.oauthbearer.jwks.endpoint.url': `http://127.0.0.1:${provider.address().port}`,
      'transaction.partition.verification.enable': false,
    },
  })
  const { brokers, ...security } = cluster.clientOptions()
  client = new Client({ bootstrap: brokers, ...security })
  const server = createServer((request, response) => {
    received.push(`${request.url} ${request.headers.authorization}`)
    response.end()
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  sinkHost = `127.0.0.1:${server.address().port}`
  const worker = await startConnect(serviceContext(cluster, { 'http.sink.allowed.hosts': sinkHost }))
  const service = await startConsole(serviceContext(cluster, { 'connect.url': worker.url }))
  resources.push(service, worker, server, client, cluster, provider)
  connect = httpClient(worker.url)
  url = service.url
  browser = await launching
  visit = await Visit.open(browser, url, 'operator')
  await visit.page.setViewportSize({ width: 1280, height: 800 })
}, 120_000)

afterEach(() => expect(visit.takeProblems()).toEqual([]))

afterAll(async () => {
  await browser?.close()
  for (const resource of resources) await resource.close()
})

describe('a login', { timeout: 60_000 }, () => {
  it.each(['plain', 'scram-sha-256'])(
    'works with %s over TLS, and ends when its user is deleted',
    async (mechanism) => {
      await setPassword('leaver', 'secret')
      await using leaver = await Visit.open(browser, url)
      await leaver.page.getByLabel('Mechanism').selectOption(mechanism)
      await leaver.logIn('leaver', 'wrong')
      await leaver.see('refused these credentials')
      await leaver.logIn('leaver', 'secret')
      await leaver.heading('Overview').waitFor()

      await visit.goTo('/users')
      await visit.click('Delete leaver')
      await visit.see(/User leaver loses \d+ open connection/)
      await visit.submit('Delete', 'Deleted user leaver')
      await leaver.see('Your session has ended, because the cluster no longer accepts its password')
      expect((await client.admin.describeCredentials()).map(({ user }) => user)).not.toContain('leaver')
    },
  )
})

it('logs in with an OAuth token, and has the rights of its subject', { timeout: 60_000 }, async () => {
  const sign = ({ privateKey }) =>
    new SignJWT({ sub: 'robot' })
      .setProtectedHeader({ alg: 'ES256', kid: 'k' })
      .setExpirationTime('1h')
      .sign(privateKey)
  await client.admin.createAcls([
    { principal: 'User:robot', operation: 'READ', resourceType: 'topic', resourceName: 'hooks' },
  ])
  await using robot = await Visit.open(browser, url)
  await robot.fill({ Mechanism: 'oauthbearer', Token: await sign(await generateKeyPair('ES256')) })
  await robot.click('Log in')
  await robot.see('refused these credentials')

  await robot.fill({ Token: await sign(tokenKeys) })
  await robot.click('Log in')
  await robot.click('Topics')
  await eventually(async () => (await robot.cells('Topics')).map(([name]) => name)).toEqual(['hooks'])
  expect(await robot.page.locator('.user').innerText()).toBe('robot')
})

it('lists a transaction that no coordinator knows, and aborts it', { timeout: 60_000 }, async () => {
  const { brokers, ...security } = cluster.clientOptions()
  const connection = nodeServiceWorld.connect({ bootstrap: brokers, ...security, clientId: 'test' })
  onTestFinished(() => connection.close())
  await client.admin.createTopics([{ name: 'blocked', partitions: 1 }])
  const records = buildBatch([{ key: null, value: Buffer.from('hanging'), timestampMs: Date.now() }], {
    isTransactional: true,
    producerId: 777n,
    producerEpoch: 0,
    baseSequence: 0,
  })
  const body = {
    transactionalId: 'any',
    acks: -1,
    timeoutMs: 5_000,
    topicData: [{ name: 'blocked', partitionData: [{ index: 0, records }] }],
  }
  await connection.atLeader('blocked', 0, (leader) =>
    connection.request(leader, produce, body, { versionMax: 11 }),
  )

  await client.admin.createAcls([
    { principal: 'User:operator', operation: 'DESCRIBE', resourceType: 'transactionalId', resourceName: '*' },
  ])
  await visit.goTo('/transactions')
  await visit.click('Abort at offset 0 of blocked-0')
  expect(await visit.page.getByText('No open transactions').count()).toBe(0)
  await visit.see('This discards what producer 777 wrote')
  expect(await visit.violations()).toEqual([])
  await visit.submit('Abort', 'Aborted the transaction at offset 0 of blocked-0')
  await visit.see('No open transactions')
  expect(await client.admin.describeProducers([{ topic: 'blocked', partition: 0 }])).toMatchObject([
    { startOffset: null },
  ])
})

describe('users', { timeout: 60_000 }, () => {
  it('cannot be created twice, and get one password for both mechanisms', async () => {
    await setPassword('mia', 'old', ['scram-sha-256'])
    await visit.goTo('/users')
    await visit.click('Create user')
    await visit.fill({ Name: 'mia', Password: 'second' })
    await expectRefusal('Create', 'user mia already exists')

    await setPassword('mia', 'old', ['scram-sha-512'])
    await visit.click('Change the password of mia')
    await visit.fill({ Password: 'new' })
    await visit.submit('Save', 'Changed the password of mia')
    for (const mechanism of MECHANISMS) {
      await expect(clientOf('mia', 'old', mechanism).admin.listTopics()).rejects.toThrow('cannot log in')
      expect(await clientOf('mia', 'new', mechanism).admin.listTopics()).toEqual([])
    }
  })

  it('show their connections and last use', async () => {
    await setPassword('app', 'secret')
    const use = async () => (await visit.cells('Users')).find(([name]) => name === 'app')?.slice(2, 5)
    await visit.goTo('/users')
    await eventually(use).toEqual(['0', '–', '–'])
    await clientOf('app', 'secret').admin.listTopics()
    await eventually(use).toEqual(['1', '127.0.0.1', expect.stringMatching(/^20\d\d-/)])
    expect((await visit.clipped('Users')).filter((text) => /^20\d\d-/.test(text))).toEqual([])
    await visit.checkAccessibility()
  })
})

describe('ACLs and quotas', { timeout: 60_000 }, () => {
  it.each([
    [{ 'Resource name': 'pay*' }, 'is no pattern'],
    [{ 'Resource name': 'payments', Host: 'app.example.com' }, 'is not an IP address'],
    [{ 'Resource name': '*', Pattern: 'prefixed' }, 'is no prefix'],
  ])('refuses the ACL %j, which could never match', async (fields, message) => {
    await visit.goTo('/acls')
    await visit.click('Create ACLs')
    await visit.fill({ Principal: 'User:eve', Permission: 'deny', ...fields })
    await visit.dialog.getByLabel('READ').check()
    await expectRefusal('Create', message)
    expect(await client.admin.describeAcls({ principal: 'User:eve' })).toEqual([])
  })

  it("shows a user's ACLs with those for everyone, and none of a similar name", async () => {
    await setPassword('ann', 'secret')
    const acl = { operation: 'READ', resourceType: 'group', resourceName: 'g' }
    await client.admin.createAcls(['ann', 'anna', '*'].map((name) => ({ ...acl, principal: `User:${name}` })))
    await visit.goTo('/users')
    await visit.rows('Users').filter({ hasText: /^ann/ }).getByRole('link', { name: 'Show ACLs' }).click()
    await eventually(async () => (await visit.cells('ACLs')).map(([principal]) => principal)).toEqual([
      'User:*',
      'User:ann',
    ])
    expect(await visit.violations()).toEqual([])
  })

  it.each([380, 1280])('shows all of an ACL at %i pixels', async (width) => {
    const resourceName = 'eu-west.payments.settlements.reconciled.v2'
    await client.admin.createAcls([
      {
        principal: 'User:settlement-reconciler',
        operation: 'DESCRIBE_CONFIGS',
        resourceType: 'topic',
        resourceName,
      },
    ])
    await visit.page.setViewportSize({ width, height: 800 })
    await visit.goTo('/acls?search=settlement')
    await visit.see(resourceName)
    expect(await visit.clipped('ACLs')).toEqual([])
  })

  it('takes a quota with a unit, and overwrites none that it has not seen', async () => {
    const entity = { user: 'app' }
    const rate = async () => (await client.admin.describeQuotas(entity))[0].values.producer_byte_rate
    await visit.goTo('/quotas')
    await visit.click('Set a quota')
    await visit.fill({ User: 'User:app', Produce: '10MB' })
    await visit.submit('Save', 'Set the quotas')
    expect(await rate()).toBe(10_000_000)

    await visit.click('Change the quotas of user app')
    await client.admin.alterQuotas([{ entity, values: { producer_byte_rate: 5_000_000 } }])
    await visit.fill({ Produce: '20MB' })
    await expectRefusal('Save', 'has changed since this form was opened')
    expect(await rate()).toBe(5_000_000)
  })
})

describe("a connector's password", { timeout: 60_000 }, () => {
  it("is not carried into another plugin's form", async () => {
    await visit.goTo('/connectors')
    await visit.click('Create connector')
    await visit.fill({
      Plugin: 'JdbcSinkConnector',
      topics: 'hooks',
      'connection.password': 'for-the-database',
    })
    await visit.fill({ Plugin: 'HttpSinkConnector' })
    await visit.dialog.getByLabel('http.api.url').waitFor()
    const values = await visit.dialog
      .locator('input')
      .evaluateAll((inputs) => inputs.map(({ value }) => value))
    expect(values).toContain('hooks')
    expect(values).not.toContain('for-the-database')
    await visit.click('Cancel')
  })

  it('must be typed again when the URL is edited', async () => {
    await connect('PUT /connectors/hook/config', {
      'connector.class': 'HttpSink',
      topics: 'hooks',
      'value.converter': 'StringConverter',
      'http.api.url': `http://${sinkHost}/old`,
      'auth.type': 'BASIC',
      'connection.user': 'u',
      'connection.password': 'pin-1234',
    })
    await visit.goTo('/connectors/hook')
    await visit.click('Edit config')
    await visit.dialog.getByLabel(/^http.api.url/).fill(`http://${sinkHost}/new`)
    await visit.click('Save')
    await visit.see('connection.password: replace [hidden] with the password')
    expect(received).toEqual([])

    await visit.dialog.getByLabel(/^connection.password/).fill('pin-5678')
    await visit.submit('Save', 'Updated connector hook')
    await eventually(async () => {
      await client.producer().send('hooks', { value: 'x' })
      return received
    }).toContain(`/new Basic ${btoa('u:pin-5678')}`)
    for (const problem of visit.takeProblems()) expect(problem).toContain('status of 400')
  })
})

it('keeps a masked field out of every response, the search and the export', { timeout: 60_000 }, async () => {
  await client
    .producer()
    .send('payments', { value: `{"card":"${CARD}","city":"Lima"}`, headers: { card: CARD } })
  const masks = { 'mask.cards.topics': 'payments', 'mask.cards.fields': 'card' }
  await using service = await startConsole(serviceContext(cluster, masks))
  await using masked = await Visit.open(browser, service.url, 'operator')
  const bodies = []
  // A response that a navigation has discarded has no body.
  masked.page.on(
    'response',
    (response) => response.url().includes('/api/') && bodies.push(response.text().catch(() => '')),
  )

  await masked.goTo('/topics/payments')
  await masked.see('{"card":"[masked]","city":"Lima"}')
  await masked.click('Offset 0 of partition 0')
  await masked.dialog.getByText('[masked]').first().waitFor()
  expect(await masked.page.content()).not.toContain(CARD)
  await masked.page.keyboard.press('Escape')

  await masked.click('Export')
  const downloading = masked.page.waitForEvent('download')
  await masked.click('Download')
  const csv = readFileSync(await (await downloading).path(), 'utf8')
  expect([csv.includes('Lima'), csv.includes(CARD)]).toEqual([true, false])

  // A match would confirm a guess.
  await masked.goTo(`/topics/payments?filter=${encodeURIComponent(`value.card == "${CARD}"`)}`)
  await masked.see(/^0 records.*1 scanned/)

  const texts = (await Promise.all(bodies)).join()
  expect([texts.includes('[masked]'), texts.includes(CARD)]).toEqual([true, false])
})
