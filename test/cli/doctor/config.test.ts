/** `sluice doctor --config` on the files of `sluice security init`, with one fault at a time. */
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { checkOffline } from '../../../src/broker/node/offline/config-check.ts'
import { runProgram } from '../../../src/cli/program.ts'
import { silentLog } from '../../../src/runtime/log.ts'
import { readHostFile } from '../../../src/runtime/node/files/host-files.ts'
import { nodePrivateFiles } from '../../../src/runtime/node/files/private-files.ts'
import { quote, shellCommand } from '../../../src/runtime/node/process/invocation.ts'
import { createNodeWorld } from '../../../src/runtime/node/world.ts'
import { noPeers } from '../../../src/runtime/peers.ts'
import { capturingTerminal } from '../simulated-terminal.ts'

const MIB = 2 ** 20
const root = mkdtempSync(join(tmpdir(), 'sluice-doctor-'))
const node = `${root}/keys/node-1`

async function sluice(words, { daysAhead = 0, freePercent = 50, isWritable = true, ...machine } = {}) {
  const real = createNodeWorld(silentLog, noPeers)
  const world = {
    ...real,
    clock: { ...real.clock, wallMs: () => Date.now() + daysAhead * 86_400_000 },
    disk: {
      ...real.disk,
      space: (path) => real.disk.space(path) && { totalBytes: 100, usableBytes: freePercent },
    },
    descriptorsMax: 10_000,
    container: { memoryBytes: 512 * MIB, cpus: 1 },
    ...machine,
  }
  const { terminal, result } = capturingTerminal(words, {})
  const checkConfig = ({ configFiles: files, overrides }) =>
    checkOffline({ files, overrides, environment: {}, readFile: readHostFile }, world, () => isWritable)
  await runProgram({
    terminal,
    world,
    checkConfig,
    security: { files: nodePrivateFiles, shellCommand, quote },
  })
  return result()
}

const doctor = (config, machine) =>
  sluice(
    `doctor --config ${node}/server.properties --config ${root}/more${config && ` --set ${config}`}`,
    machine,
  )

beforeAll(async () => {
  await sluice(`security init --hosts a,b,c --dir ${root}/keys`)
  writeFileSync(`${root}/key`, Buffer.alloc(32, 1).toString('base64'))
  const configs = [
    `ssl.keystore.location=${node}/node.pem`,
    `ssl.truststore.location=${node}/ca.pem`,
    'log.dirs=/missing/sluice',
    'observability.listener=:9644',
    `object.store.url=file://${root}`,
    'backup.enable=true',
    `backup.key.file=${root}/key`,
  ]
  writeFileSync(`${root}/more`, configs.join('\n'))
})
afterAll(() => rmSync(root, { recursive: true }))

it.each([
  '',
  'max.connections=2147483647',
  'max.connections=5000',
  'log.dirs=tmp/data',
  'min.insync.replicas=2',
])('passes "%s", and creates nothing', async (config) => {
  expect(await doctor(config, { daysAhead: 330 })).toMatchObject({
    exitCode: 0,
    output: expect.stringMatching(/running cluster\.\nReady for production: 0 errors, 0 warnings\n$/),
  })
  expect(existsSync('/missing')).toBe(false)
})

it.each([
  ['controller.quorum.voters=1@a:10092,2@b:10092', {}, 'ERROR quorum: The quorum has two voters'],
  ['controller.quorum.voters=1@a:10092,2@b:10092,3@b:10093', {}, 'ERROR hosts'],
  ['transaction.state.log.replication.factor=2', {}, 'WARNING replication'],
  ['transaction.state.log.min.isr=1', {}, 'WARNING min-isr.*\n  Remove it'],
  ['metadata.log.dir=/tmp/kraft', {}, 'ERROR durability'],
  ['listener.name.replication.ssl.client.auth=requested', {}, 'REPLICATION has no authentication'],
  [
    'listener.security.protocol.map=CLIENT:SSL,REPLICATION:SSL,CONTROLLER:SSL',
    {},
    'CLIENT has no authentication',
  ],
  ['controller.quorum.tls.mode=prefer', {}, 'ERROR security: The quorum'],
  ['allow.everyone.if.no.acl.found=true', {}, 'ERROR security: Every client'],
  ['super.users=User:ANONYMOUS;User:CN=sluice-node', {}, 'ERROR security: A client without a login'],
  ['security.downgrade.enable=true', {}, 'WARNING security'],
  ['ssl.keystore.location=/missing/key', {}, 'ERROR certificates.*/missing/key'],
  ['backup.enable=false', {}, 'WARNING backups: Backups are off'],
  ['', { daysAhead: 340 }, 'WARNING certificates.*sluice-node expires at'],
  ['', { daysAhead: 366 }, 'ERROR certificates.*expired'],
  ['', { freePercent: 14 }, 'WARNING disk: The disk of /missing/sluice has 14 %'],
  ['', { isWritable: false }, 'ERROR disk: This user cannot write to /missing/sluice'],
  ['', { descriptorsMax: 9_999 }, 'WARNING limits.*9999 files'],
  ['', { container: { memoryBytes: 511 * MIB, cpus: 1 } }, 'is 511 MiB.\n.*least 512 MiB'],
  ['', { container: { memoryBytes: 512 * MIB, cpus: 0.5 } }, 'WARNING limits: The CPU quota'],
])('finds "%s" on %j', async (config, machine, finding) => {
  const { output, errors, exitCode } = await doctor(config, machine)
  expect(output + errors).toMatch(new RegExp(finding))
  expect([exitCode, output.match(/^(ERROR|WARNING)/gm).length]).toEqual([2, 1])
})

it('fails for a config that a node would refuse', async () => {
  expect(await doctor('num.partitions=many')).toMatchObject({
    exitCode: 1,
    errors: expect.stringMatching(/refuse to start:\n.*num.partitions/),
  })
})
