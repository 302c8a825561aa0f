/**
 * What `deploy start`, `restore` and `recover` make of the nodes' disks, and what they refuse. Their scripts run on real directories,
 * with stand-ins for Docker and for the commands beside a node. The scenarios `deploy-compose` and `deploy-hosts` have the real ones.
 */
import { cpSync, existsSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { emptyingScript } from '../../../src/cli/deploy/machines.ts'
import { Client } from '../../../src/client/index.ts'
import { startSimulation } from '../../../src/embedded/start-simulation.ts'
import { readHostFile } from '../../../src/runtime/node/files/host-files.ts'
import { quote } from '../../../src/runtime/node/process/invocation.ts'
import { executeSync, tryExecuteSync } from '../../support/processes.ts'
import { testDirectory } from '../../support/test-directory.ts'
import { person } from '../safeguards/support.ts'
import { sluiceIn } from '../simulated-terminal.ts'
import { offline, read } from './support.ts'

const SEGMENT = `${'0'.repeat(20)}.log`
const METADATA = `__cluster_metadata-0/${SEGMENT}`
const served = (history: string) => ({
  'meta.properties': `sluice.history=${history}\nsluice.security=tls\n`,
  [METADATA]: 'metadata',
  [`orders-0/${SEGMENT}`]: 'records',
})
const DISKS = {
  data: served('A'),
  other: served('B'),
  empty: { 'lost+found/1': '' },
  waiting: { 'meta.properties': 'sluice.history=A\n', [METADATA]: 'metadata', [`orders-0/${SEGMENT}`]: '' },
  restored: {
    'meta.properties': 'sluice.history=C,D\n',
    '__cluster_metadata-0/00000000000000000001-0000000001.checkpoint': 'metadata',
  },
  unsecured: { ...served('A'), 'meta.properties': 'sluice.history=A\n' },
  marked: { ...served('A'), 'restore-in-progress': '' },
  aside: { ...served('A'), 'set-aside.1/meta.properties': '' },
  stray: { ...served('A'), [`orders-1.x-stray/${SEGMENT}`]: 'records' },
  recovered: { ...served('A'), [`__cluster_metadata-0.x-stray/${SEGMENT}`]: 'metadata' },
  away: null,
}

const SERVICES = {
  'sluice-1': { restart: 'unless-stopped' },
  app: { healthcheck: { test: ['CMD', 'true'] } },
  migration: {},
  apply: { restart: 'no', healthcheck: { disable: true } },
}

/** `kinds` names each node's disk. No node runs, and starting them fails, until the test calls `allowStart`. */
async function stoppedDeployment(kinds: string, pointTime = '2020-01-01T00:00:00.000Z') {
  const root = testDirectory()
  const directory = `${root}/shop`
  await offline(`init ${directory} --compose --backup s3://acme/prod --endpoint https://s3.test`)
  writeFileSync(`${directory}/admin.properties`, 'bootstrap.servers=node-1:9092\n')
  let world = await startSimulation({ nodes: 1 })
  await world.kill(1)
  onTestFinished(() => world[Symbol.asyncDispose]())
  let onUp: (line: string) => string | null = () => 'the start of the nodes'

  const disks = kinds.split(' ').map((kind) => DISKS[kind])
  for (const [index, files] of disks.entries())
    for (const [name, content] of Object.entries(files ?? {})) {
      mkdirSync(dirname(`${root}/${index + 1}/${name}`), { recursive: true })
      writeFileSync(`${root}/${index + 1}/${name}`, content as string)
    }

  const point = JSON.stringify({ id: 'P', time: pointTime, topicCount: 1, sizeBytes: 7 })
  const replies = {
    'backup list': `echo '[${point}]'`,
    'backup verify': 'true',
    'restore --from': `echo '{"point":${point},"topics":[{"topic":"orders","isExcluded":false}],"writerAgeMs":null,"reportFile":null}'`,
    'recover --data-dir': `echo '{"topic":"orders","partition":0,"outcome":"in-sync"}'`,
  }
  const changes: string[] = []
  const run = async (line: string) => {
    const [, configFile] = /config --format json; \} <\S+ >(\S+)$/.exec(line) ?? []
    if (configFile !== undefined) writeFileSync(configFile, JSON.stringify({ services: SERVICES }))
    const [, id, input, output] = /-T sluice-(\d) sh -es; \} <(\S+) >(\S+)$/.exec(line) ?? []
    if (id === undefined) {
      const [, verb] = /docker compose (up|stop)/.exec(line) ?? []
      if (verb !== undefined && !line.includes(' rm ')) changes.push(verb)
      return verb === 'up' ? onUp(line) : null
    }
    if (disks[Number(id) - 1] === null) return 'exit code 1'
    const cases = Object.entries(replies).map(([words, reply]) => `'${words}') ${reply} ;;`)
    const sluice = `sluice() { echo "$SLUICE_OBJECT_STORE_ENDPOINT $*" >>${root}/calls; case "$1 $2" in ${cases.join(' ')} esac; }`
    const script = read(input).replace(/^set -- .*/, `set -- ${root}/${id}; ${sluice}`)
    const { code, stdout } = tryExecuteSync(['sh', '-ec', script], { env: { PATH: process.env.PATH } })
    writeFileSync(output, stdout)
    return code === 0 ? null : `exit code ${code}`
  }
  return {
    root,
    directory,
    replies,
    /** From now on the commands reach a running cluster. */
    async allowStart(onApplications: (line: string) => string | null = () => null) {
      await world[Symbol.asyncDispose]()
      world = await startSimulation({ nodes: 3, topics: ['orders'], records: { orders: ['a', 'b'] } })
      onUp = (line) => (line.includes('--wait') ? onApplications(line) : null)
      return world
    },
    changes,
    files: () => [1, 2, 3].map((id) => readdirSync(`${root}/${id}`).sort().join(' ')),
    deploy: (words: string, overrides = {}) =>
      sluiceIn(world, `deploy ${words} --dir ${directory}`, undefined, overrides, readHostFile, run),
  }
}

it.each([
  ['empty empty empty', /--new-cluster.*point P from 2020.*deploy restore\n$/s],
  ['empty data empty', /Node 2 has 7 B in 1 partition.*deploy recover\n$/s],
  ['waiting waiting data', /Node 1 has no data.*deploy recover\n$/s],
  ['other other data', /different histories.*recover --node 1\n.*recover --node 3\n$/s],
  ['marked empty empty', /has not finished.*deploy restore\n$/s],
  ['empty empty away', /Node 3 could not be inspected.*when every machine can be reached/s],
])('starts nothing on the disks "%s", and names the next step', async (kinds, message) => {
  const { changes, deploy } = await stoppedDeployment(kinds)
  expect(await deploy('start')).toMatchObject({ exitCode: 1, errors: expect.stringMatching(message) })
  expect(changes).toEqual([])
})

it.each([
  ['data data empty', 'start'],
  ['data away empty', 'start'],
  ['restored empty empty', 'start'],
  ['unsecured waiting waiting', 'start'],
  ['empty empty empty', 'start --new-cluster'],
])('starts the nodes on the disks "%s" with "%s"', async (kinds, words) => {
  const { changes, deploy } = await stoppedDeployment(kinds)
  await deploy(words)
  expect(changes).toEqual(['up'])
})

it('does not wait for the services that run once', async () => {
  const { deploy, allowStart } = await stoppedDeployment('data data data')
  await allowStart((line) => (line.endsWith('--no-deps sluice-1 app') ? null : 'a container exited (0)'))
  expect(await deploy('start')).toMatchObject({ exitCode: 0, output: expect.stringContaining('is healthy') })
})

it('starts an empty cluster only once it knows that the backup is empty', async () => {
  const { replies, changes, deploy } = await stoppedDeployment('empty empty empty')
  replies['backup list'] = 'false'
  expect((await deploy('start')).errors).toContain('reading the backup failed on node 1')
  expect(changes).toEqual([])

  replies['backup list'] = 'echo []'
  await deploy('start')
  expect(changes).toEqual(['up'])
})

it.each(['empty empty empty', 'empty data empty', 'data data data'])(
  'says to stop the applications before it restores the disks %s',
  async (disks) => {
    const { deploy } = await stoppedDeployment(disks)
    expect((await deploy('restore --dry-run')).errors).toContain('First stop the applications')
  },
)

it('names the restore if the backup is newer than the surviving disk', async () => {
  const { deploy } = await stoppedDeployment('empty data empty', '2999-01-01T00:00:00.000Z')
  for (const words of ['start', 'recover --dry-run'])
    expect((await deploy(words)).errors, words).toMatch(/is newer.*\n.*deploy restore --discard-data\n/)
  expect((await deploy('restore --dry-run')).errors).not.toContain('deploy recover')
})

it.each([
  ['empty empty empty', 'restore', 5, /after that time is lost.*deploy restore --dir \S+ --execute\n$/s],
  ['empty data empty', 'restore --execute', 1, /deletes 7 B on 1 node.*deploy recover\n.*--discard-data\n$/s],
  ['data data data', 'restore --dry-run', 0, /writes a last restore point.*deploy start\n$/s],
  ['marked data data', 'restore --dry-run', 0, /writes a last restore point/],
  ['marked marked data', 'restore --dry-run', 0, /after that time is lost/],
  ['empty empty away', 'restore --execute', 1, /node 3 could not be inspected/],
  ['empty data empty', 'recover', 5, /continues with the data of node 2.*--execute\n$/s],
  ['empty data empty', 'recover --dry-run', 0, /continues with the data of node 2/],
  ['empty data empty', 'recover --node 1 --execute', 1, /no voter with data, unlike node 2/],
  ['empty data away', 'recover --execute', 1, /node 3 could not be inspected/],
  ['data data empty', 'recover --execute', 1, /loses nothing:\n.*deploy start\n$/],
  ['empty empty empty', 'recover --execute', 1, /deploy restore\n$/],
  ['other other data', 'recover --execute', 1, /recover --node 3\n$/],
])('changes nothing on the disks "%s" with "%s"', async (kinds, words, exitCode, message) => {
  const { changes, deploy } = await stoppedDeployment(kinds)
  expect(await deploy(words)).toMatchObject({ exitCode, errors: expect.stringMatching(message) })
  expect(changes).toEqual([])
})

it('asks a person, and changes nothing after a refusal', async () => {
  const { changes, deploy } = await stoppedDeployment('empty data empty')
  for (const words of ['recover', 'restore --discard-data'])
    expect((await deploy(words, person('n'))).errors).toMatch(/sluice: nothing was changed\n$/)
  expect(changes).toEqual([])
})

it('deletes nothing before the point is verified, and continues a failed restore without the flag', async () => {
  const { root, replies, files, deploy } = await stoppedDeployment('empty data empty')
  const before = files()
  replies['backup verify'] = 'false'
  expect((await deploy('restore --discard-data --execute')).errors).toContain('No data was deleted')
  expect(files()).toEqual(before)

  const restore = replies['restore --from']
  replies['backup verify'] = 'true'
  replies['restore --from'] = `case "$*" in *--execute*) false ;; *) ${restore} ;; esac`
  expect((await deploy('restore --discard-data --execute')).errors).toContain('repeat the command')
  expect(files()).toEqual(['lost+found restore-in-progress', '', 'lost+found'])

  replies['restore --from'] = restore
  expect((await deploy('restore --execute')).errors).toContain('The data is restored')
  expect(read(`${root}/calls`).trim().split('\n').at(-1)).toMatch(
    /^https:\/\/s3.test restore --from s3:\/\/acme\/prod --key-file \/etc\/sluice\/backup.key .*--point P --execute/,
  )
})

it('recovers only with consent to the partitions that lack records, and keeps the data of another history', async () => {
  const { root, replies, files, deploy } = await stoppedDeployment('other other data')
  const before = files()
  replies['recover --data-dir'] = replies['recover --data-dir'].replace('in-sync', 'lost')
  expect((await deploy('recover --node 3 --execute')).errors).toMatch(
    /no replica left.*orders-0.*--accept-loss\n$/s,
  )
  expect({ files: files(), calls: read(`${root}/calls`) }).toEqual({
    files: before,
    calls: expect.not.stringContaining('--execute'),
  })

  await deploy('recover --node 3 --execute --accept-loss')
  const [aside, , kept] = files()
  expect({ aside, kept }).toEqual({ aside: expect.stringMatching(/^set-aside\.\w+$/), kept: before[2] })
  expect(read(`${root}/1/${aside}/orders-0/${SEGMENT}`)).toBe('records')
  expect(read(`${root}/calls`)).toContain(`recover --data-dir ${root}/3 --execute`)
})

it('says that it could not compare the surviving disk with the backup', async () => {
  const { replies, deploy } = await stoppedDeployment('empty data empty')
  replies['backup list'] = 'false'
  for (const words of ['start', 'recover --dry-run'])
    expect((await deploy(words)).errors, words).toContain('The backup could not be read')
})

it('gives up on an unreachable bucket within seconds while it plans a restore', async () => {
  const { root, replies, deploy } = await stoppedDeployment('empty empty empty')
  replies['restore --from'] = 'false'
  expect((await deploy('restore')).errors).toContain('on node 1, so nothing was changed')
  expect(read(`${root}/calls`)).toContain('--store-timeout 10000ms')
})

it('names what a restore deletes although no point has it', async () => {
  const { replies, deploy } = await stoppedDeployment('aside recovered stray')
  const { errors } = await deploy('restore --dry-run')
  expect(errors).toContain('stray directories on node 1 and 3 are in no backup')
  expect(errors).not.toContain('excludes')

  replies['restore --from'] = replies['restore --from'].replace('false', 'true')
  expect((await deploy('restore --dry-run')).errors).toContain('lose all records for good: orders.')
})

it("lists the user's partitions first, and names a newer backup again, when a recovery would lose records", async () => {
  const { replies, deploy } = await stoppedDeployment('empty data empty', '2999-01-01T00:00:00.000Z')
  replies['recover --data-dir'] = ['__consumer_offsets', 'orders']
    .map((topic) => `echo '${JSON.stringify({ topic, partition: 0, outcome: 'out-of-sync' })}'`)
    .join('; ')
  expect((await deploy('recover --execute')).errors).toMatch(
    /records: orders-0\b.*__consumer_offsets-0.*--accept-loss\n.*deploy restore --discard-data\n$/s,
  )
})

it('has deploy start rewind the groups of an interrupted recovery once, before the applications start', async () => {
  const { directory, deploy, allowStart } = await stoppedDeployment('empty data empty')
  expect((await deploy('recover --execute')).errors).toMatch(/The data is recovered.*\n.*deploy start\n$/)

  // The disks of nodes 1 and 3 fill while they join.
  cpSync(`${directory}/../2`, `${directory}/../1`, { recursive: true })
  const world = await allowStart(() => 'the start of the applications')
  const admin = new Client(world.client()).admin
  const commitAhead = () =>
    world.settled(admin.alterGroupOffsets('ahead', [{ topic: 'orders', partition: 0, offset: 9 }]))
  await commitAhead()
  expect((await deploy('start')).errors).toMatch(
    /Group ahead had read lost records.*start of the applications/s,
  )
  expect(await world.settled(admin.listGroupOffsets('ahead'))).toMatchObject([{ offset: 2 }])

  await commitAhead()
  expect((await deploy('start')).errors).not.toContain('Group ahead')
})

it('empties a disk without entering lost+found', () => {
  const directory = testDirectory()
  for (const name of ['lost+found/a', 'orders-0/b', '.lock/c'])
    mkdirSync(`${directory}/${name}`, { recursive: true })
  executeSync(['sh', '-ec', emptyingScript(directory, quote)])
  expect(readdirSync(directory, { recursive: true })).toEqual(['lost+found', 'lost+found/a'])
})

it("refuses to restore into the launcher's container", async () => {
  const directory = testDirectory()
  const launcher = { SLUICE_SHELL_RELAY: `${directory}/.relay`, SLUICE_DEPLOYMENT: directory }
  const { exitCode, errors } = await offline(
    `restore --from s3://acme --data-dir ${directory}/../data --execute`,
    launcher,
  )
  expect({ exitCode, errors }).toEqual({
    exitCode: 1,
    errors: expect.stringContaining(`\n  ${directory}/sluice deploy restore\n`),
  })
  expect(existsSync(`${directory}/../data`)).toBe(false)
})

it('has cluster health name the next step when a deployment lacks a quorum', async () => {
  const world = await startSimulation({ nodes: 3 })
  onTestFinished(() => world[Symbol.asyncDispose]())
  const environment = { SLUICE_BOOTSTRAP: 'node-1:9092', SLUICE_DEPLOYMENT: '/shop' }
  const health = () => sluiceIn(world, 'cluster health', undefined, { environment })
  expect((await health()).output).not.toContain('deploy')

  await Promise.all([world.kill(2), world.kill(3)])
  await world.advance(15_000)
  expect((await health()).output).toContain('\n  sluice deploy start\n')
  await world.kill(1)
  expect((await health()).errors).toContain('\n  sluice deploy start\n')
})
