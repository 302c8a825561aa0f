/**
 * Builds the cluster of the production page with its commands. Three loopback addresses stand for the machines, and the test starts
 * their nodes. The scenario `day-two` also runs `deploy start`, which needs root.
 */
import { appendFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import kafkajs from 'kafkajs'
import { expect, it, onTestFinished } from 'vitest'
import { CHECKS } from '../../src/protocol/extensions/check-node.ts'
import { freePortWith } from '../cluster/support/free-port.ts'
import { launch, tryExecute } from '../support/processes.ts'
import { PROGRAM, sluiceCommand } from '../support/sluice.ts'
import { PageFollower } from './page-follower.ts'

const page = readFileSync(new URL('../../docs/operate/production.md', import.meta.url), 'utf8')
const IDS = [1, 2, 3]

it('lists every check', () => {
  expect([...page.matchAll(/^\| `([\w-]+)` \|/gm)].map(([, check]) => check)).toEqual(CHECKS)
})

it('has no findings, until a certificate runs out', async () => {
  // The checklist refuses data in /tmp.
  const root = mkdtempSync('/var/tmp/sluice-production-')
  onTestFinished(() => rmSync(root, { recursive: true }))
  const port = await freePortWith([0, 100, 552, 1_000])
  const options = { cwd: root, env: { HOME: root, PATH: `${root}/bin:${process.env.PATH}` } }
  const shell = (script) => tryExecute(['sh', '-ec', script], options)
  const directoryOf = (id) => `${root}/prod/node-${id}`
  const startNode = async (id) => {
    const file = `${directoryOf(id)}/server.properties`
    const text = readFileSync(file, 'utf8')
      .replaceAll('/etc/sluice', directoryOf(id))
      .replace('/var/lib/sluice', `${root}/${id}`)
      .replace('/mnt/bucket', `${root}/bucket`)
      .replaceAll('://:', `://127.0.0.${id}:`)
      .replace('listener=:', `listener=127.0.0.${id}:`)
    writeFileSync(file, text)
    expect((await shell(`sluice doctor --skip disk --config ${file}`)).stdout).toMatch(
      /^Ready for production/m,
    )
    const node = launch(sluiceCommand(['start', '--config', file]), options)
    onTestFinished(() => node.kill('SIGKILL'))
    await node.line(/./)
  }

  mkdirSync(`${root}/bucket`)
  mkdirSync(`${root}/bin`)
  writeFileSync(`${root}/bin/sluice`, `#!/bin/sh\nexec '${process.execPath}' '${PROGRAM}' "$@"\n`, {
    mode: 0o755,
  })
  const text = page
    .replaceAll('10.0.0.', '127.0.0.')
    .replace(/s3:\/\/acme.*/, `file:///mnt/bucket --port ${port} --profile prod`)
    // How full this machine's disk is lies outside the test.
    .replace(/doctor(\nReady.*)/, 'doctor --skip disk$1…')
  await new PageFollower([text], options).follow('Set up the cluster', async (command) => {
    if (!command.endsWith('deploy start')) return false
    await Promise.all(IDS.map(startNode))
    await expect
      .poll(async () => (await shell('prod/sluice status')).stdout, { timeout: 60_000 })
      .toMatch(/^Healthy/)
    return true
  })

  const [, password] = /password="(\w+)"/.exec(readFileSync(`${root}/prod/admin.properties`, 'utf8'))
  const kafka = new kafkajs.Kafka({
    clientId: 'shop',
    brokers: [`127.0.0.1:${port}`],
    ssl: { ca: readFileSync(`${root}/prod/ca.pem`) },
    sasl: { mechanism: 'scram-sha-512', username: 'admin', password },
    logLevel: kafkajs.logLevel.NOTHING,
  })
  await shell('sluice topic create sales --partitions 3 --profile prod')
  const producer = kafka.producer()
  onTestFinished(() => producer.disconnect())
  await producer.connect()
  await producer.send({ topic: 'sales', messages: [0, 1, 2].map((partition) => ({ partition, value: 'a' })) })
  expect(await shell('sluice doctor --profile prod')).toMatchObject({ code: 0 })

  const report = async () => (await shell('sluice doctor --profile prod')).stdout
  appendFileSync(
    `${directoryOf(2)}/node.pem`,
    '-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n',
  )
  await expect
    .poll(report, { timeout: 60_000 })
    .toContain('ERROR certificates (node 2): The node has refused')

  // A certificate that was issued 360 days ago.
  writeFileSync(`${root}/past.cjs`, 'const now = Date.now; Date.now = () => now() - 360 * 86_400_000')
  await shell(`export NODE_OPTIONS='--require ${root}/past.cjs'; sluice security renew --dir prod`)
  await expect.poll(report, { timeout: 60_000 }).toMatch(/WARNING certificates \(node/)
  await expect.poll(report, { timeout: 60_000 }).not.toContain('has refused')
}, 240_000)
