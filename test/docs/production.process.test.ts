/** Builds the cluster of the production page with its commands. Three loopback addresses stand for the machines. */
import { appendFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import kafkajs from 'kafkajs'
import { expect, it, onTestFinished } from 'vitest'
import { CHECKS } from '../../src/protocol/extensions/check-node.ts'
import { freePortWith } from '../cluster/support/free-port.ts'
import { launch, tryExecute } from '../support/processes.ts'
import { PROGRAM, sluiceCommand } from '../support/sluice.ts'

const page = readFileSync(new URL('../../docs/operate/production.md', import.meta.url), 'utf8')
const blocks = (language) =>
  [...page.matchAll(new RegExp(`\`\`\`${language}\n(.*?)\`\`\``, 'gs'))].map(([, code]) => code)
const IDS = [1, 2, 3]

it('lists every check', () => {
  expect([...page.matchAll(/^\| `([\w-]+)` \|/gm)].map(([, check]) => check)).toEqual(CHECKS)
})

it('has no findings, until a kafkajs producer without a gateway connects and a certificate runs out', async () => {
  // The checklist refuses data in /tmp.
  const root = mkdtempSync('/var/tmp/sluice-production-')
  onTestFinished(() => rmSync(root, { recursive: true }))
  const port = await freePortWith([0, 1, 100, 1_000])
  const options = { cwd: root, env: { HOME: root, PATH: process.env.PATH } }
  const shell = (script) =>
    tryExecute(['sh', '-ec', `sluice() { '${process.execPath}' '${PROGRAM}' "$@"; }\n${script}`], options)
  const directoryOf = (id) => `${root}/sluice-security/node-${id}`
  const follow = async (block) => {
    for (const step of block.split(/^\$ /m).slice(1)) {
      const [command, ...lines] = step.split('\n')
      // How full this machine's disk is lies outside the test.
      const { stdout, stderr } = await shell(
        command.replace('doctor', 'doctor --skip disk').replace('/etc/sluice', directoryOf(1)),
      )
      expect(stdout + stderr).toContain(lines.join('\n').trim().replace('…', ''))
    }
  }

  mkdirSync(`${root}/bucket`)
  writeFileSync(
    `${root}/production.properties`,
    blocks('properties')[0].replace(/s3:.*/, `file://${root}/bucket`),
  )
  await shell(blocks('sh').join('').replaceAll('10.0.0.', '127.0.0.').replace('init', `init --port ${port}`))
  for (const id of IDS) {
    const file = `${directoryOf(id)}/server.properties`
    const text = readFileSync(file, 'utf8')
      .replaceAll('/etc/sluice', directoryOf(id))
      .replace('/var/lib/sluice', `${root}/${id}`)
      .replaceAll('://:', `://127.0.0.${id}:`)
      .replace('=:9644', `=127.0.0.${id}:${port + 1}`)
    writeFileSync(file, text)
  }
  await follow(blocks('console')[0])

  await Promise.all(
    IDS.map(async (id) => {
      const node = launch(
        sluiceCommand(['start', '--config', `${directoryOf(id)}/server.properties`]),
        options,
      )
      onTestFinished(() => node.kill('SIGKILL'))
      await node.line(/./)
    }),
  )
  await expect
    .poll(async () => (await shell('sluice status --profile prod')).stdout, { timeout: 60_000 })
    .toMatch(/^Healthy/)
  await follow(blocks('console')[1])

  const [, password] = /password="(\w+)"/.exec(
    readFileSync(`${root}/sluice-security/admin.properties`, 'utf8'),
  )
  const kafka = new kafkajs.Kafka({
    clientId: 'shop',
    brokers: [`127.0.0.1:${port}`],
    ssl: { ca: readFileSync(`${root}/sluice-security/ca.pem`) },
    sasl: { mechanism: 'scram-sha-512', username: 'admin', password },
    logLevel: kafkajs.logLevel.NOTHING,
  })
  await shell('sluice topic create sales --partitions 3 --profile prod')
  const doctorAfterSend = async (options) => {
    const producer = kafka.producer(options)
    onTestFinished(() => producer.disconnect())
    await producer.connect()
    await producer.send({
      topic: 'sales',
      messages: [0, 1, 2].map((partition) => ({ partition, value: 'a' })),
    })
    return await shell('sluice doctor --profile prod')
  }
  expect(await doctorAfterSend({})).toMatchObject({ code: 0 })
  expect(await doctorAfterSend({ allowAutoTopicCreation: false })).toMatchObject({
    code: 2,
    stdout: expect.stringMatching(/WARNING clients.*kafkajs.*"shop"/),
  })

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
  await shell(`export NODE_OPTIONS='--require ${root}/past.cjs'; sluice security renew`)
  await expect.poll(report, { timeout: 60_000 }).toMatch(/WARNING certificates \(node/)
  await expect.poll(report, { timeout: 60_000 }).not.toContain('has refused')
}, 240_000)
