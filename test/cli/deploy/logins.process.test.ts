/** The `deploy` commands that need no containers or hosts, on one secured node. */
import { appendFileSync, existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { freePortWith } from '../../cluster/support/free-port.ts'
import { type Launched, launch, tryExecute } from '../../support/processes.ts'
import { sluiceCommand } from '../../support/sluice.ts'
import { testDirectory } from '../../support/test-directory.ts'
import { read } from './support.ts'

const root = testDirectory(afterAll)
const directory = `${root}/sluice-security`
const options = { cwd: root, env: { HOME: root } }
let node: Launched

const sluice = (words: string, input = '') => tryExecute(sluiceCommand(words), { ...options, input })
const outcome = (code: number, text: string | RegExp) => ({ code, output: expect.stringMatching(text) })
const scratchNames = () => readdirSync(directory).filter((name) => name.startsWith('rehearsal'))

beforeAll(async () => {
  await sluice(`security init --port ${await freePortWith([0, 100, 1_000])} --profile dev`)
  mkdirSync(`${root}/bucket`)
  writeFileSync(`${directory}/backup.key`, Buffer.alloc(32, 1).toString('base64'))
  appendFileSync(
    `${directory}/node/server.properties`,
    `object.store.url=file://${root}/bucket\nbackup.enable=true\nbackup.key.file=${directory}/backup.key\n`,
  )
  node = launch(sluiceCommand(`start --config ${directory}/node/server.properties`), options)
  await node.printed('listening on', 60_000)
  await sluice('topic create orders --partitions 2 --profile dev')
}, 90_000)

afterAll(() => node.kill('SIGKILL'))

it('gives an application only its rights, keeps its password, and copies it to a second login', async () => {
  const added = await sluice('deploy add-login app --producer --topic orders')
  const password = read(`${directory}/logins/app/password`)
  expect(added).toMatchObject({ code: 0, output: expect.not.stringContaining(password) })
  expect(await sluice('deploy add-login app --consumer --topic orders --group app')).toMatchObject({
    code: 0,
  })
  expect(read(`${directory}/logins/app/password`)).toBe(password)

  expect(await sluice('deploy add-login app-2 --like app')).toMatchObject(outcome(0, 'has 5 ACLs'))
  const login = `--command-config ${directory}/logins/app-2/client.properties`
  expect(await sluice(`produce orders ${login}`, 'a\nb\nc\n')).toMatchObject({ code: 0 })
  expect(await sluice(`topic create other ${login}`)).toMatchObject(outcome(1, 'AUTHORIZATION_FAILED'))
})

it('refuses a login that would take over a user, or have no rights', async () => {
  await sluice('user create ada --profile dev', 'secret')
  const cases = {
    'ada --like app': 'user ada exists',
    'admin --like app': 'is a super user',
    '../x --like app': 'is not a name for a login',
    'bob --like nobody': 'has no ACLs to copy',
    bob: 'say what the application does',
  }
  const results = await Promise.all(Object.keys(cases).map((words) => sluice(`deploy add-login ${words}`)))
  expect(results).toMatchObject(Object.values(cases).map((problem) => outcome(1, problem)))
  expect(readdirSync(`${directory}/logins`)).toEqual(['app', 'app-2'])
})

it('finishes an interrupted change of the password, in the file, the profile and the initial users', async () => {
  const configs = read(`${directory}/node/server.properties`)
  writeFileSync(`${root}/old.properties`, read(`${directory}/admin.properties`))
  writeFileSync(`${directory}/admin.new-password`, 'interrupted\n')
  await sluice(`user alter admin --password-file ${directory}/admin.new-password --profile dev --execute`)
  expect(await sluice('deploy add-login bob --like app')).toMatchObject(
    outcome(1, /\n {2}.* deploy change-password admin/),
  )

  expect(await sluice('deploy change-password admin --execute')).toMatchObject({
    code: 0,
    output: expect.not.stringContaining('interrupted'),
  })
  expect(existsSync(`${directory}/admin.new-password`)).toBe(false)
  expect(read(`${directory}/node/server.properties`)).not.toBe(configs)
  expect(await sluice('topic list --profile dev')).toMatchObject(outcome(0, 'orders'))
  expect(await sluice('topic list --command-config old.properties')).toMatchObject(
    outcome(1, 'SASL_AUTHENTICATION_FAILED'),
  )
})

it('rehearses a new and an older point beside the cluster, and leaves no scratch directory', async () => {
  const rehearse = async (flags: string) => {
    const { isPassed, point, topics } = JSON.parse((await sluice(`deploy rehearse ${flags}`)).stdout)
    return { isPassed, id: point.id, ...topics.find(({ topic }) => topic === 'orders') }
  }
  const first = await rehearse('--json')
  expect(first).toMatchObject({ isPassed: true, records: 3, sourceEndOffsets: 3, behind: 0 })

  await sluice('produce orders --profile dev', 'd\ne\n')
  const older = await rehearse(`--point ${first.id} --json`)
  expect(older).toMatchObject({ isPassed: true, records: 3, sourceEndOffsets: 5, behind: 2 })
  expect(scratchNames()).toEqual([])
})

it('fails a rehearsal with a wrong key, without the cluster, or without an object', async () => {
  writeFileSync(`${root}/wrong.key`, Buffer.alloc(32, 2).toString('base64'))
  expect(await sluice('deploy rehearse --key-file wrong.key')).toMatchObject(outcome(1, /key/))

  await node.kill('SIGKILL')
  expect(await sluice('deploy rehearse')).toMatchObject(outcome(1, /orders +5 .*could not be compared/s))
  const objects = readdirSync(`${root}/bucket`, { recursive: true, encoding: 'utf8' })
  for (const name of objects.filter((one) => one.includes('packs/')))
    rmSync(`${root}/bucket/${name}`, { recursive: true, force: true })
  expect(await sluice('deploy rehearse')).toMatchObject(outcome(1, 'The rehearsal has failed'))
  expect(scratchNames()).toEqual([])
}, 90_000)
