/** A node that is restarted with less security than it last ran with. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeEach, expect, it } from 'vitest'
import { createBroker } from '../../../src/broker/node/broker.ts'
import {
  checkStoredSecurity,
  unenforcedSecurityWarnings,
} from '../../../src/broker/node/startup-checks/security-check.ts'
import { emptyImage } from '../../../src/coordination/metadata/image/image.ts'
import { silentLog } from '../../../src/runtime/log.ts'
import { temporaryDirectory } from '../../../src/runtime/node/files/temporary-directory.ts'
import { nodeNetwork } from '../../../src/runtime/node/network/network.ts'
import { createNodeWorld } from '../../../src/runtime/node/world.ts'
import { noPeers } from '../../../src/runtime/peers.ts'
import { createAuthority, issueCertificate } from '../../../src/security/tls/certificates.ts'
import { accepted } from '../config/support.ts'

const authority = createAuthority({ name: 'test', nowMs: Date.now() })
const { key, certificate } = issueCertificate(authority, {
  name: 'node',
  hosts: ['127.0.0.1'],
  nowMs: Date.now(),
})

const DOWNGRADE = { 'security.downgrade.enable': 'true' }
const ACLS = { 'authorizer.class.name': 'StandardAuthorizer', 'super.users': 'User:ANONYMOUS' }
const SASL = {
  listeners: 'SASL_PLAINTEXT://127.0.0.1:0',
  'sasl.enabled.mechanisms': 'SCRAM-SHA-512',
  'sasl.scram.initial.users': 'SCRAM-SHA-512=[name=admin,password=secret]',
  'sasl.jaas.config': 'ScramLoginModule required username="admin" password="secret";',
}
const TLS = {
  listeners: 'SSL://127.0.0.1:0',
  'ssl.keystore.type': 'PEM',
  'ssl.keystore.key': key,
  'ssl.keystore.certificate.chain': certificate,
  'ssl.truststore.type': 'PEM',
  'ssl.truststore.certificates': authority.certificate,
}
const MUTUAL_TLS = { ...TLS, 'ssl.client.auth': 'required' }

let directory: string
let metaFile: string
beforeEach(() => {
  const { path, remove } = temporaryDirectory('sluice-downgrade-')
  directory = path
  metaFile = join(path, 'meta.properties')
  return remove
})

function configOf(configs: Record<string, string>) {
  return accepted({ overrides: { 'log.dirs': directory, listeners: 'PLAINTEXT://127.0.0.1:0', ...configs } })
    .config
}

/** Starts and stops the node, and returns its warnings. */
async function run(configs: Record<string, string>): Promise<string> {
  const warnings: string[] = []
  const log = { ...silentLog, warn: (message: string) => void warnings.push(message) }
  const broker = createBroker(configOf(configs), createNodeWorld(log, noPeers))
  await broker.start()
  await broker.stop()
  return warnings.join('\n')
}

it.each([
  ['an authorizer', ACLS, {}],
  ['client authentication', SASL, {}],
  ['client authentication', MUTUAL_TLS, TLS],
  ['TLS for clients', TLS, {}],
])('refuses to start without %s, until the operator confirms it once', async (lost, before, after) => {
  await run(before)
  const stored = readFileSync(metaFile, 'utf8')
  await expect(run(after)).rejects.toThrow(
    new RegExp(`last ran with ${lost},[^]*security.downgrade.enable=true`),
  )
  expect(readFileSync(metaFile, 'utf8')).toBe(stored)

  expect(await run({ ...after, ...DOWNGRADE })).toContain('Remove security.downgrade.enable')
  await run(after)
  await run(before)
  await expect(run(after)).rejects.toThrow(lost)
})

it('starts with more security, another kind of login or a further listener', async () => {
  for (const configs of [{}, SASL, MUTUAL_TLS]) expect(await run(configs)).toBe('')
  await run({ ...MUTUAL_TLS, listeners: 'SSL://127.0.0.1:0,PLAINTEXT://127.0.0.1:0' })
})

it('does not count a start that failed', async () => {
  const other = await nodeNetwork.listen('127.0.0.1', 0, (connection) => connection.destroy())
  await expect(run({ ...ACLS, listeners: `PLAINTEXT://127.0.0.1:${other.port}` })).rejects.toThrow('in use')
  await other.close()
  expect(await run({})).toBe('')
})

it('judges a directory of an earlier release by the registered listeners', async () => {
  await run(SASL)
  writeFileSync(metaFile, readFileSync(metaFile, 'utf8').replace(/^sluice\.security=.*\n/m, ''))
  await expect(run({})).rejects.toThrow('last ran with client authentication')
})

it('only warns if the node already runs without the security of its cluster', async () => {
  await run(SASL)
  await run(DOWNGRADE)
  expect(await run({})).toContain('The cluster has SCRAM users')

  const image = { ...emptyImage, acls: new Map([['id', {}]]) }
  expect(unenforcedSecurityWarnings(image, configOf({})).join()).toContain('The cluster has ACLs')
  expect(unenforcedSecurityWarnings(image, configOf(ACLS))).toEqual([])
})

it('starts although its security cannot be recorded', async () => {
  await run({})
  mkdirSync(`${metaFile}.tmp`)
  expect(await run(ACLS)).toContain('Cannot record')
})

it('requires no client security of a dedicated controller, but its quorum TLS', () => {
  const controller = configOf({
    'process.roles': 'controller',
    listeners: 'CONTROLLER://127.0.0.1:22000',
    'controller.quorum.voters': '1@127.0.0.1:22000',
  })
  const check = (...security: string[]) =>
    checkStoredSecurity({ directories: [{ properties: { security } }] }, controller)
  check('authentication', 'tls', 'of-a-later-release')
  expect(() => check('quorum-tls')).toThrow('TLS in the quorum')
})
