/** `sluice security` as a process, and the clusters that start from its files. */
import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import kafkajs from 'kafkajs'
import { beforeEach, expect, it, onTestFinished } from 'vitest'
import { describeCertificate } from '../../src/security/tls/key-stores.ts'
import { accepted } from '../broker/config/support.ts'
import { freePortWith } from '../cluster/support/free-port.ts'
import { launch } from '../support/processes.ts'
import { sluiceCommand } from '../support/sluice.ts'
import { testDirectory } from '../support/test-directory.ts'

/** Offsets of the client, replication and controller ports of four nodes. */
const PORTS = [0, 1, 2, 3].flatMap((node) => [node, 100 + node, 1_000 + node])
const CONFIG = '--config sluice-security/node/server.properties'

let directory: string
beforeEach(() => {
  directory = testDirectory()
})

function sluice(command: string) {
  const { exited, kill, printed } = launch(sluiceCommand(command), {
    cwd: directory,
    env: { HOME: directory },
  })
  onTestFinished(() => kill('SIGTERM'))
  return { result: exited, prints: (text: string | RegExp) => printed(text, 40_000) }
}

const pathOf = (name: string): string => join(directory, 'sluice-security', name)
const read = (name: string): string => readFileSync(pathOf(name), 'utf8')
const outcome = (code: number, text: string) => ({ code, output: expect.stringContaining(text) })

it('starts three secure nodes, renews their certificates, and keeps a client certificate out of the quorum', async () => {
  const port = await freePortWith(PORTS)
  expect(await sluice(`security init --nodes 3 --port ${port} --profile dev`).result).toMatchObject(
    outcome(0, `start --nodes 3 ${CONFIG}`),
  )
  const cluster = sluice(`start --nodes 3 ${CONFIG}`)
  await cluster.prints('clients need TLS or SASL settings')
  expect(await sluice('security issue alice').result).toMatchObject(outcome(0, 'User:CN=alice'))
  const voters = [0, 1, 2].map((node) => `${node + 1}@127.0.0.1:${port + 1_000 + node}`)
  const intruder = sluice(
    `start ${CONFIG} --node-id 4 --quorum ${voters} --data-dir intruder --listen CLIENT://127.0.0.1:${port + 3} --listen REPLICATION://127.0.0.1:${port + 103} --set listener.name.controller.ssl.keystore.location=${pathOf('clients/alice/client.pem')}`,
  )
  expect(await sluice('security renew --days 90').result).toMatchObject({ code: 0 })
  const { serialNumber } = describeCertificate(read('node/node.pem'))
  await cluster.prints(new RegExp(`("CONTROLLER".*${serialNumber}[^]*){3}`))
  await cluster.prints(/"user":"User:CN=alice","reason":"the principal may not act as a node/)
  await intruder.prints('that its super.users list this node')
  expect(await sluice('topic create orders --replication-factor 3 --profile dev').result).toMatchObject({
    code: 0,
  })
  const asAlice = `--command-config ${pathOf('clients/alice/client.properties')} --bootstrap localhost:${port + 100}`
  expect(await sluice(`topic delete orders ${asAlice} --execute`).result).toMatchObject(
    outcome(1, 'AUTHORIZATION_FAILED'),
  )
})

it('starts a single node from private files that hold the password only once', async () => {
  await sluice(`security init --port ${await freePortWith(PORTS)}`).result
  const node = sluice(`start ${CONFIG}`)
  for (const name of ['.', ...readdirSync(pathOf('.'), { recursive: true, encoding: 'utf8' })])
    expect([name, statSync(pathOf(name)).mode & 0o077]).toEqual([name, 0])
  const password = /password="(\w{48})"/.exec(read('admin.properties'))?.[1] ?? ''
  expect(read('node/server.properties')).not.toContain(password)
  await node.prints('uses SASL_SSL\n')
  expect(await sluice(`cluster info --command-config ${pathOf('admin.properties')}`).result).toMatchObject({
    code: 0,
  })
})

it('lets kafkajs log in with PLAIN as a user of `sluice user`, until that is changed or deleted', async () => {
  const port = await freePortWith(PORTS)
  await sluice(`security init --port ${port} --profile dev`).result
  await sluice(`start ${CONFIG}`).prints('uses SASL_SSL\n')
  const administer = async (command: string) =>
    expect(await sluice(`${command} --profile dev`).result).toMatchObject({ code: 0 })
  const send = async (password: string, topic = 'orders') => {
    const producer = new kafkajs.Kafka({
      brokers: [`localhost:${port}`],
      ssl: { ca: read('ca.pem') },
      sasl: { mechanism: 'plain', username: 'billing', password },
      retry: { retries: 0 },
      logLevel: kafkajs.logLevel.NOTHING,
    }).producer()
    onTestFinished(() => producer.disconnect())
    await producer.connect()
    await producer.send({ topic, messages: [{ value: 'x' }] })
  }
  for (const password of ['first', 'second']) writeFileSync(join(directory, password), password)

  await administer('topic create orders')
  await administer('user create billing --password-file first')
  await administer('acl add billing --producer --topic orders')
  await send('first')
  await expect(send('first', 'payroll')).rejects.toThrow('Not authorized')

  await administer('user alter billing --password-file second --execute')
  await expect(send('first')).rejects.toThrow('Invalid username or password')
  await send('second')

  await administer('user delete billing --execute')
  await expect(send('second')).rejects.toThrow('Invalid username or password')
})

it('writes a directory for each host, renews its names, and never overwrites', async () => {
  await sluice('security init --hosts a.test,10.0.0.2,fd00::3').result
  const { config, warnings } = accepted({ properties: read('node-3/server.properties') })
  expect([config.nodeId, config.advertised.get('CLIENT')?.host, warnings]).toEqual([3, 'fd00::3', []])
  const before = describeCertificate(read('node-3/node.pem'))
  const admin = read('admin.properties')
  const [, again] = await Promise.all([sluice('security renew').result, sluice('security init').result])
  const after = describeCertificate(read('node-3/node.pem'))
  expect(after.alternativeNames).toEqual(before.alternativeNames)
  expect(after.serialNumber).not.toBe(before.serialNumber)
  expect([again, read('admin.properties')]).toMatchObject([outcome(1, 'is not empty'), admin])
})

it('refuses bad input before it writes anything', async () => {
  const cases = {
    'init --hosts a:9092': 'neither a host name nor an IP address',
    'init --hosts a,b --nodes 3': 'give one host for each node',
    renew: 'ca.pem does not exist',
    'issue ../x': 'is not a client name',
    'issue sluice-node': 'is the name of the nodes',
  }
  const results = await Promise.all(Object.keys(cases).map((command) => sluice(`security ${command}`).result))
  expect(results).toMatchObject(Object.values(cases).map((problem) => outcome(1, problem)))
  expect(existsSync(pathOf('.'))).toBe(false)
})
