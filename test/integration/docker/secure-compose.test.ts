/** Follows docs/tls.md: a secure Compose cluster loses nothing through a kill and a certificate rotation under load. */
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect } from 'node:tls'
import kafkajs from 'kafkajs'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { PROGRAM } from '../../cluster/support/broker-process.ts'
import { freePortWith } from '../../cluster/support/free-port.ts'
import { NumberedLoad, numbersTo, valuesOf, whole } from '../../cluster/support/numbered-load.ts'
import { ComposeProject } from './docker-cli.ts'
import { BUILD_TIMEOUT_MS, buildImage, hasDocker, IMAGE } from './docker-engine.ts'

const NODES = [0, 1, 2]

describe.skipIf(!hasDocker)('a Compose cluster from sluice security init', () => {
  let directory: string
  let port: number
  let compose: ComposeProject

  const sluice = (command: string): string =>
    execFileSync(process.execPath, [PROGRAM, ...command.split(' ')], {
      cwd: directory,
      stdio: 'pipe',
    }).toString()
  const read = (name: string): string => readFileSync(join(directory, 'sluice-security', name), 'utf8')

  async function servedSerialNumber(node: number): Promise<string> {
    const socket = connect({ host: '127.0.0.1', port: port + node, ca: read('ca.pem') })
    await once(socket, 'secureConnect')
    const { serialNumber } = socket.getPeerCertificate()
    socket.destroy()
    return serialNumber
  }

  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), 'sluice-secure-'))
    port = await freePortWith(NODES)
    sluice(`security init --compose --port ${port}`)
    compose = new ComposeProject(join(directory, 'sluice-security/docker-compose.yml'), {
      SLUICE_IMAGE: IMAGE,
    })
    await buildImage()
    await compose.up()
  }, BUILD_TIMEOUT_MS)

  afterAll(async () => {
    await compose?.remove()
    rmSync(directory, { recursive: true, force: true })
  })

  test('loses nothing through a kill and a certificate rotation', { timeout: 120_000 }, async () => {
    const password = /password="(\w+)"/.exec(read('admin.properties'))?.[1] ?? ''
    const kafka = new kafkajs.Kafka({
      brokers: NODES.map((node) => `localhost:${port + node}`),
      ssl: { ca: read('ca.pem') },
      sasl: { mechanism: 'scram-sha-512', username: 'admin', password },
      logLevel: kafkajs.logLevel.NOTHING,
      retry: { initialRetryTime: 50, maxRetryTime: 500, retries: 8 },
    })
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
    const admin = kafka.admin()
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
