/** Follows docs/secure/security.md and docs/secure/tls.md: a secure Compose cluster with its services, through a kill and a certificate rotation. */
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { request } from 'node:https'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { connect } from 'node:tls'
import kafkajs from 'kafkajs'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { freePortWith } from '../../cluster/support/free-port.ts'
import { NumberedLoad, numbersTo, valuesOf, whole } from '../../cluster/support/numbered-load.ts'
import { executeSync } from '../../support/processes.ts'
import { sluiceCommand } from '../../support/sluice.ts'
import { ComposeProject } from './docker-cli.ts'
import { BUILD_TIMEOUT_MS, buildImage, hasDocker, IMAGE } from './docker-engine.ts'

const NODES = [0, 1, 2]

describe.skipIf(!hasDocker)('a Compose cluster from sluice security init', () => {
  let directory: string
  let port: number
  let compose: ComposeProject

  const sluice = (command: string): string => executeSync(sluiceCommand(command), { cwd: directory })
  const read = (name: string): string => readFileSync(join(directory, 'sluice-security', name), 'utf8')

  async function servedSerialNumber(node: number): Promise<string> {
    const socket = connect({ host: '127.0.0.1', port: port + node, ca: read('ca.pem') })
    await once(socket, 'secureConnect')
    const { serialNumber } = socket.getPeerCertificate()
    socket.destroy()
    return serialNumber
  }

  const adminPassword = (): string => /password="(\w+)"/.exec(read('admin.properties'))?.[1] ?? ''

  /** `target` is such as `POST sql:8088/ksql`. */
  async function call(target: string, auth?: string, body?: object) {
    const [, method, service, inside, path] = /^(\w+) (\w+):(\d+)(.*)$/.exec(target)
    const published = (await compose.run('port', service, inside)).split(':')[1]
    const headers = { 'content-type': 'application/json' }
    const sent = request(`https://localhost:${published}${path}`, {
      method,
      auth,
      headers,
      ca: read('ca.pem'),
      family: 4,
    })
    const [response] = await once(sent.end(JSON.stringify(body)), 'response')
    return { status: response.statusCode, text: await text(response) }
  }

  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), 'sluice-secure-'))
    port = await freePortWith(NODES)
    sluice(`security init --compose --port ${port}`)
    // Other tests use the services' default ports.
    const file = join(directory, 'sluice-security/docker-compose.yml')
    writeFileSync(file, read('docker-compose.yml').replaceAll(/:808\d:/g, '::'))
    compose = new ComposeProject(file, { SLUICE_IMAGE: IMAGE, COMPOSE_PROFILES: 'platform' })
    await buildImage()
    await compose.up()
  }, BUILD_TIMEOUT_MS)

  afterAll(async () => {
    await compose?.remove()
    rmSync(directory, { recursive: true, force: true })
  })

  test('runs the services with TLS, and lets the ACLs decide', { timeout: 120_000 }, async () => {
    const created = sluice(
      'user create eve --generate-password --command-config sluice-security/admin.properties -o json',
    )
    const logins = [undefined, `eve:${JSON.parse(created).password}`, `admin:${adminPassword()}`]
    const ksql =
      "CREATE STREAM a (b INT) WITH (kafka_topic='a', partitions=1, value_format='AVRO'); SHOW CONNECTORS;"
    const statusesOf = async (target: string, body?: object) => {
      const statuses = []
      for (const login of logins) statuses.push((await call(target, login, body)).status)
      return statuses
    }

    // SQL logs in to the registry and to Connect.
    expect(await statusesOf('POST sql:8088/ksql', { ksql })).toEqual([401, 403, 200])
    expect(await statusesOf('GET registry:8081/subjects/a-value/versions')).toEqual([401, 403, 200])
    expect(await statusesOf('GET connect:8083/connectors')).toEqual([401, 403, 200])
    expect(await statusesOf('GET rest:8082/topics/a')).toEqual([401, 403, 200])
    expect((await call('GET console:8080/api/subjects')).status).toBe(401)
  })

  test('loses nothing through a kill and a certificate rotation', { timeout: 120_000 }, async () => {
    const password = adminPassword()
    const config = {
      brokers: NODES.map((node) => `localhost:${port + node}`),
      ssl: { ca: read('ca.pem') },
      sasl: { mechanism: 'scram-sha-512', username: 'admin', password },
      logLevel: kafkajs.logLevel.NOTHING,
      retry: { initialRetryTime: 50, maxRetryTime: 500, retries: 8 },
    }
    const kafka = new kafkajs.Kafka(config)
    const inContainer = (command: string) => compose.run('exec', '-T', 'sluice-1', ...command.split(' '))
    await inContainer(
      'sluice topic create orders --partitions 1 --replication-factor 3 -c min.insync.replicas=2',
    )
    expect((await inContainer('ls /etc/sluice')).split('\n')).toEqual([
      'ca.pem',
      'client.properties',
      'node.pem',
      'server.properties',
    ])
    const admin = new kafkajs.Kafka({ ...config, clientId: 'admin;sluice.direct' }).admin()
    const leader = (await admin.fetchTopicMetadata({ topics: ['orders'] })).topics[0]?.partitions[0]?.leader
    await admin.disconnect()
    const load = new NumberedLoad(kafka, 'orders')
    await load.more(50)

    const renewed: { serialNumber: string }[] = JSON.parse(sluice('security renew -o json'))
    await expect
      .poll(() => Promise.all(NODES.map(servedSerialNumber)), { timeout: 20_000, interval: 250 })
      .toEqual(renewed.slice(0, NODES.length).map(({ serialNumber }) => serialNumber))
    await load.more(50)

    // The restarted node connects to the others with the new certificates, on every listener.
    await compose.run('kill', `sluice-${leader}`)
    await load.more(50)
    await compose.up()
    await whole(kafka, 'orders')
    const acknowledged = await load.stop()
    expect(await valuesOf(kafka, 'orders', acknowledged)).toEqual(numbersTo(acknowledged))
    expect(await compose.run('logs')).not.toMatch(/Refused the new TLS stores|does not authenticate/)
  })
})
