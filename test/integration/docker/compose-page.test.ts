/**
 * Runs the commands of docs/operate/compose.md and day-two.md, from the nodes of the last release to this one. No `sluice` is installed
 * for them. The page's kafkajs application writes throughout, and must find each acknowledged order exactly once.
 */
import { randomUUID } from 'node:crypto'
import { cpSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import kafkajs from 'kafkajs'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { freePortWith } from '../../cluster/support/free-port.ts'
import { NumberedLoad, numbersTo, valuesOf, whole } from '../../cluster/support/numbered-load.ts'
import { PageFollower, printedCommands } from '../../docs/page-follower.ts'
import { ROOT, read } from '../../docs/pages.ts'
import { type Launched, launch } from '../../support/processes.ts'
import { buildRelease, LAST_RELEASE } from '../../support/releases.ts'
import { PROGRAM } from '../../support/sluice.ts'
import { testDirectory } from '../../support/test-directory.ts'
import { until } from '../../support/wait.ts'
import { expectWorkingConsole } from '../console/smoke.ts'
import { docker } from './docker-cli.ts'
import { BUILD_TIMEOUT_MS, buildImage, hasDocker, IMAGE } from './docker-engine.ts'

const WAIT_MS = 120_000
/** Replaces the page's names of the directory and the images, so that the test cannot touch a user's. */
const NAME = `sluice-test-${randomUUID().slice(0, 8)}`
const PROJECT = `${NAME}-plain`
/** The ports of the console, the registry, five nodes and their metrics. They move together. */
const PORTS = [8080, 8081, 9092, 9093, 9094, 9095, 9096, 9644, 9645, 9646, 9647, 9648]
/** The first image runs the release only for `start`, and this version for all other commands. */
const OLD_DOCKERFILE = `FROM ${IMAGE}\nCOPY . /sluice/release/\nCMD ["/usr/local/bin/node", "/sluice/release/bin/sluice.js", "start"]\n`

describe.skipIf(!hasDocker)('the Compose page from the last release', { timeout: BUILD_TIMEOUT_MS }, () => {
  const root = testDirectory(afterAll)
  const checkout = join(root, 'sluice')
  const directory = join(root, NAME)
  const env = Object.fromEntries(
    Object.entries(process.env).filter(([name]) => !/^(SLUICE|COMPOSE|AWS)_/.test(name)),
  )
  const appLogs = new Map<string, Launched>()
  let pages: PageFollower
  let shift: number
  let hasFailed = false

  const run = (command: string) => pages.run(command)
  /** The checks save the start of a container. */
  const direct = (words: string) =>
    `'${process.execPath}' '${PROGRAM}' ${words} --command-config admin.properties`
  const json = async (words: string) => JSON.parse(await run(direct(`${words} --json`)))
  const voterIds = async () =>
    (await json('cluster health')).nodes.filter(({ isVoter }) => isVoter).map(({ nodeId }) => nodeId)
  const acknowledged = () =>
    [...appLogs.values()].flatMap((log) => log.output().match(/(?<=^Stored order )\S+(?=\n)/gm) ?? [])

  /** `down` deletes a container's log, so it is followed while the container runs. */
  async function expectAppWriting(): Promise<void> {
    const container = await run('docker compose ps --quiet app')
    if (!appLogs.has(container)) appLogs.set(container, launch(['docker', 'logs', '--follow', container]))
    const before = acknowledged().length
    await until('the application writes', WAIT_MS, () => acknowledged().length > before + 5)
    expect(await docker('inspect', '--format', '{{.RestartCount}}', container)).toBe('0')
  }

  function step(title: string, work: () => Promise<void>): void {
    it(title, async () => {
      // A later step would run commands such as `down --volumes` in the wrong state.
      expect(hasFailed, 'an earlier step has failed').toBe(false)
      hasFailed = true
      await work()
      hasFailed = false
    })
  }

  /** Follows a section while the application writes, and then looks at the result. */
  function section(title: string, check: (outputs: string[]) => Promise<void> = async () => {}): void {
    step(title, async () => {
      await check(await pages.follow(title))
      await expectAppWriting()
    })
  }

  async function expectVersion(version: string): Promise<void> {
    for (const port of [9644, 9645, 9646])
      expect(await (await fetch(`http://127.0.0.1:${port + shift}/metrics`)).text()).toContain(
        `version="${version}"`,
      )
  }

  /** `options` are those that `add-login` has printed. */
  async function killEachNode(options: string): Promise<void> {
    const quiet = {
      logLevel: kafkajs.logLevel.NOTHING,
      retry: { initialRetryTime: 50, maxRetryTime: 500, retries: 8 },
    }
    const kafka = new kafkajs.Kafka({
      ...new Function('readFileSync', `return ${options}`)(readFileSync),
      ...quiet,
    })
    await run(direct('topic create outside --partitions 1'))
    await run(direct("acl add billing --producer --consumer --topic outside --group '*'"))
    const load = new NumberedLoad(kafka, 'outside')
    for (const id of [1, 2, 3]) {
      await load.more(20)
      await run(`docker compose kill sluice-${id}`)
      await load.more(20)
      await docker('start', `${PROJECT}-sluice-${id}-1`)
      await until(`node ${id} is in sync`, WAIT_MS, () =>
        fetch(`http://127.0.0.1:${9643 + id + shift}/health/in-sync`).then(
          ({ ok }) => ok,
          () => false,
        ),
      )
      await whole(kafka, 'outside')
      await whole(kafka, 'orders')
    }
    const count = await load.stop()
    expect(count).toBeGreaterThanOrEqual(120)
    expect(await valuesOf(kafka, 'outside', count)).toEqual(numbersTo(count))
  }

  /** Starts the README's cluster, and takes it over as the page's last section says. */
  async function initOnExistingCluster(init: string): Promise<void> {
    const plain = join(root, PROJECT)
    const moved = (port: string): string => String(Number(port) + shift)
    const file = read('docker-compose.yml')
      .replaceAll(/(?<=127\.0\.0\.1:)\d+/g, moved)
      .replaceAll(/(?<=:)909[234]\b/g, moved)
    mkdirSync(plain)
    writeFileSync(join(plain, 'docker-compose.yml'), file)
    cpSync(join(ROOT, 'deploy/compose/image.yml'), join(plain, 'image.yml'))
    writeFileSync(
      join(plain, '.env'),
      `SLUICE_IMAGE=${NAME}:build-1\nCOMPOSE_FILE=docker-compose.yml:image.yml\n`,
    )
    await run(
      `(cd ${plain} && docker compose up -d --wait && echo one | docker compose exec -T sluice-1 sluice produce single)`,
    )
    await checkConsole(`http://localhost:${8080 + shift}`)

    const aliased = await pages.attempt(
      `cd ${plain} && docker compose exec -T sluice-1 sluice init shop --compose`,
    )
    expect(aliased.stderr).toContain('unalias sluice')
    const [down, ...next] = printedCommands(await run(`${init} --project ${PROJECT}`))
    expect(read('docs/operate/compose.md').replaceAll('shop', NAME)).toContain(`\n${next.join('\n')}\n`)
    // `down` would leave the console's anonymous volume behind.
    await docker('rm', '--force', '--volumes', `${PROJECT}-console-1`)
    await run(down)
  }

  async function checkConsole(url: string): Promise<void> {
    await expectWorkingConsole(url, 'single')
    const { message } = await (await fetch(`${url}/api/subjects`)).json()
    expect(message).toMatch(/Cannot reach the schema registry/)
  }

  beforeAll(async () => {
    shift = (await freePortWith(PORTS.map((port) => port - PORTS[0]))) - PORTS[0]
    const texts = ['compose', 'day-two'].map((page) =>
      read(`docs/operate/${page}.md`)
        .replaceAll('shop', NAME)
        .replaceAll('sluice:build-', `${NAME}:build-`)
        .replace(' --compose --image', ` --port ${9092 + shift}$&`)
        .replaceAll(/ --host [\d.]+/g, ''),
    )
    pages = new PageFollower(texts, { cwd: root, env })

    // The release's program goes on top of the image under test, which saves a second installation of the same packages.
    await buildImage()
    symlinkSync(buildRelease(LAST_RELEASE, root), checkout)
    writeFileSync(join(checkout, 'Dockerfile'), OLD_DOCKERFILE)
    writeFileSync(join(checkout, '.dockerignore'), '*\n!package.json\n!bin\n!dist\n')
    cpSync(join(ROOT, 'deploy/compose'), join(checkout, 'deploy/compose'), { recursive: true })
  }, BUILD_TIMEOUT_MS)

  afterAll(async () => {
    for (const [kind, list, remove] of [
      ['container', ['--all'], ['--force', '--volumes']],
      ['volume', [], []],
      ['network', [], []],
    ]) {
      const names = (
        await docker(kind, 'ls', ...list, '--format', kind === 'container' ? '{{.Names}}' : '{{.Name}}')
      ).split('\n')
      const own = names.filter((name) => name.startsWith(NAME))
      if (own.length > 0) await docker(kind, 'rm', ...remove, ...own)
    }
    // The backups belong to the containers' user. An earlier failure leaves fewer images.
    await docker(
      'run',
      '--rm',
      '--user',
      '0',
      '-v',
      `${root}:/test`,
      IMAGE,
      'find',
      '/test',
      '-path',
      '/test/*/backups/*',
      '-delete',
    )
    await pages.attempt(`docker image rm --no-prune ${NAME}:build-1 ${NAME}:build-2 ${PROJECT}-app`)
  }, 120_000)

  step('Set up the cluster', async () => {
    const outputs = await pages.follow('Set up the cluster', async (command) => {
      // How full this machine's disk is lies outside the test. The last release does not know every config that this `init` writes.
      if (command.includes(' doctor ')) await run(`${command},disk,config`)
      else if (command.includes(' init ')) await initOnExistingCluster(command)
      else return false
      return true
    })
    expect(outputs.at(-1)).toContain('The rehearsal passed')
    await expectVersion(JSON.parse(readFileSync(join(checkout, 'package.json'), 'utf8')).version)
    expect(await run(`${NAME}/sluice consume single`)).toBe('one')
    const open = `'${process.execPath}' '${PROGRAM}' topic list --bootstrap localhost:${9092 + shift}`
    expect((await pages.attempt(open)).stderr).toContain('TLS')
  })

  section('Add your application')

  step('Upgrade', async () => {
    rmSync(checkout)
    symlinkSync(ROOT, checkout)
    await pages.follow('Upgrade')
    await expectVersion(JSON.parse(read('package.json')).version)
    await run('./sluice doctor --skip hosts,disk,clients')
    await expectAppWriting()
    const unchanged = await pages.attempt(
      "./sluice cluster restart --run 'docker compose up -d --wait sluice-{id}' --timeout 2s",
    )
    expect(unchanged).toMatchObject({
      code: 1,
      stdout: '',
      stderr: expect.stringContaining('kept running'),
    })
  })

  section('Give an application a login', ([output]) =>
    killEachNode(/(?<=^new Kafka)\(.*^\}\)/ms.exec(output)[0]),
  )

  section('Add a broker', async () => {
    await until(
      'the fourth broker has replicas',
      WAIT_MS,
      async () => (await json('cluster brokers'))[3].replicas > 0,
    )
  })

  section('Remove a broker', async () => {
    expect(await json('cluster health')).toMatchObject({
      nodes: [{ nodeId: 1 }, { nodeId: 2 }, { nodeId: 3 }],
    })
  })

  section('Replace a machine', async () => expect(await voterIds()).toEqual([1, 2, 5]))

  step('Replace a disk', async () => {
    await run('docker compose exec -T sluice-2 touch /data/marker')
    await pages.follow('Replace a disk')
    await run('docker compose exec -T sluice-2 test ! -e /data/marker')
    await run(direct('cluster health'))
    await expectAppWriting()
  })

  step('Change a password', async () => {
    await run('docker compose up -d --no-deps registry && cp admin.properties old.properties')
    const services = readFileSync(join(directory, 'services/client.properties'), 'utf8')
    // The page's first command also regains a lost login.
    rmSync(join(directory, 'admin.properties'))
    await pages.follow('Change a password')

    expect(readFileSync(join(directory, 'services/client.properties'), 'utf8')).not.toBe(services)
    const old = await pages.attempt(direct('topic list').replace('admin.properties', 'old.properties'))
    expect(old.stderr).toContain('SASL_AUTHENTICATION_FAILED')
    await until(
      'the registry serves at the URL of the profile',
      WAIT_MS,
      async () => (await pages.attempt(direct('schema list'))).code === 0,
      1_000,
    )
    await run('docker compose rm --stop --force --volumes registry')
    await expectAppWriting()
    expect(appLogs.size, 'the application has run without a break').toBe(1)
  })

  section("Change an application's password")

  section('Rehearse a restore', async ([output]) => expect(output).toMatch(/^orders +[1-9]\d+ .* 0$/m))

  step('Restore', async () => {
    await pages.follow('Restore')
    await expectAppWriting()
    expect(await voterIds()).toEqual([1, 2, 5])
    await until('every order has three replicas in sync', WAIT_MS, async () =>
      (await json('topic describe orders')).every(({ isrIds }) => isrIds.length === 3),
    )
    await run('docker compose stop app')
    await Promise.all([...appLogs.values()].map((log) => log.exited))
    const stored = await run("./sluice consume orders --format '%k\\n'")
    expect(stored.split('\n').sort()).toEqual(acknowledged().sort())
    expect(pages.remainingTitles).toEqual([])
  })
})
