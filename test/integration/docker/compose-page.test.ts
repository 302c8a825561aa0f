/**
 * Runs the commands of docs/operate/compose.md, from the image of an earlier release to this one. The page's kafkajs application
 * writes throughout, and must find each acknowledged order exactly once.
 * The test needs the page's ports: 8080, 9092 to 9095 and 9644 to 9647.
 */
import { randomUUID } from 'node:crypto'
import { appendFileSync, cpSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { kafkaOf } from '../../cluster/support/kafkajs-client.ts'
import { NumberedLoad, numbersTo, valuesOf, whole } from '../../cluster/support/numbered-load.ts'
import { outputPattern } from '../../docs/console-blocks.ts'
import { ROOT, read } from '../../docs/pages.ts'
import { type Launched, launch, tryExecute } from '../../support/processes.ts'
import { buildRelease, FOURTH_RELEASE, releasesSince } from '../../support/releases.ts'
import { PROGRAM } from '../../support/sluice.ts'
import { testDirectory } from '../../support/test-directory.ts'
import { until } from '../../support/wait.ts'
import { expectWorkingConsole } from '../console/smoke.ts'
import { docker } from './docker-cli.ts'
import { BUILD_TIMEOUT_MS, buildImage, hasDocker, IMAGE } from './docker-engine.ts'

const WAIT_MS = 120_000
/** Replaces the page's names of the project and the images, so that the test cannot touch a user's. */
const NAME = `sluice-test-${randomUUID().slice(0, 8)}`
const PAGE = read('docs/operate/compose.md')
  .replaceAll('shop', NAME)
  .replaceAll('sluice:build-', `${NAME}:build-`)
const OLD_DOCKERFILE = `FROM ${IMAGE}\nCOPY . /sluice/\n`

/** The code blocks of each section that has any, in the page's order. */
const SECTIONS = PAGE.split(/^#+ /m)
  .map((text) => ({ title: text.split('\n')[0], blocks: [...text.matchAll(/^```(\w+)\n(.*?)^```/gms)] }))
  .filter(({ blocks }) => blocks.length > 0)

const RELEASES = releasesSince(FOURTH_RELEASE)

describe.skipIf(!hasDocker).each(RELEASES)(
  'the Compose page from %s',
  { timeout: BUILD_TIMEOUT_MS },
  (release) => {
    const sections = [...SECTIONS]
    const root = testDirectory(afterAll)
    const checkout = join(root, 'sluice')
    const env = {
      ...Object.fromEntries(
        Object.entries(process.env).filter(([name]) => !/^(SLUICE|COMPOSE|AWS)_/.test(name)),
      ),
      PATH: join(root, 'bin') + delimiter + process.env.PATH,
    }
    /** Each command has its own shell, so the `cd` and `export` commands so far are repeated. */
    const session: string[] = []
    const appLogs = new Map<string, Launched>()
    let hasFailed = false

    const attempt = (command: string) =>
      tryExecute(['sh', '-ec', [...session, command].join('\n')], { cwd: root, env, input: '' })

    async function run(command: string): Promise<string> {
      const { code, stdout, output } = await attempt(command)
      const logs = code === 0 ? '' : (await attempt('docker compose logs --tail 20')).stdout
      expect(code, `${command}\n${output}${logs}`).toBe(0)
      if (/^(cd|export) /.test(command)) session.push(command)
      return stdout.trim()
    }

    const json = async (words: string) => JSON.parse(await run(`sluice ${words} --json`))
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

    /** One step of the story. It follows the next section of the page, and `check` then looks at the result. */
    function step(title: string, check: () => Promise<void>, prepare = () => {}): void {
      it(title, async () => {
        // A later step would run commands such as `down --volumes` in the wrong state.
        expect(hasFailed, 'an earlier step has failed').toBe(false)
        hasFailed = true
        prepare()
        const section = sections.shift()
        expect(section.title).toBe(title)
        for (const [, language, code] of section.blocks) await follow(language, code)
        await check()
        hasFailed = false
      })
    }

    async function follow(language: string, code: string): Promise<void> {
      const [first, ...rest] = code.trim().split('\n')
      // A later line of .env replaces an earlier one.
      if (language === 'dotenv') appendFileSync(join(root, NAME, '.env'), code)
      else if (language === 'console')
        expect(await run(first.slice(2))).toMatch(outputPattern(rest.join('\n')))
      else for (const command of [first, ...rest]) await run(command)
    }

    async function expectVersion(version: string): Promise<void> {
      for (const port of [9644, 9645, 9646])
        expect(await (await fetch(`http://127.0.0.1:${port}/metrics`)).text()).toContain(
          `version="${version}"`,
        )
    }

    async function killEachNode(): Promise<void> {
      const kafka = kafkaOf({ bootstrap: 'localhost:9092,localhost:9093,localhost:9094' })
      await run('sluice topic create outside --partitions 1')
      const load = new NumberedLoad(kafka, 'outside')
      for (const id of [1, 2, 3]) {
        await load.more(20)
        await run(`docker compose kill sluice-${id}`)
        await load.more(20)
        await docker('start', `${NAME}-sluice-${id}-1`)
        await until(`node ${id} is in sync`, WAIT_MS, () =>
          fetch(`http://127.0.0.1:${9643 + id}/health/in-sync`).then(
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

    async function checkConsole(): Promise<void> {
      await run('echo one | sluice produce single')
      await expectWorkingConsole('http://localhost:8080', 'single')
      const { message } = await (await fetch('http://localhost:8080/api/subjects')).json()
      expect(message).toMatch(/Cannot reach the schema registry/)
    }

    beforeAll(async () => {
      mkdirSync(join(root, 'bin'))
      writeFileSync(join(root, 'bin/sluice'), `#!/bin/sh\nexec '${process.execPath}' '${PROGRAM}' "$@"\n`, {
        mode: 0o755,
      })

      // The release's program goes on top of the image under test, which saves a second installation of the same packages.
      await buildImage()
      symlinkSync(buildRelease(release, root), checkout)
      writeFileSync(join(checkout, 'Dockerfile'), OLD_DOCKERFILE)
      writeFileSync(join(checkout, '.dockerignore'), '*\n!package.json\n!bin\n!dist\n')
      cpSync(join(ROOT, 'deploy/compose'), join(checkout, 'deploy/compose'), { recursive: true })
    }, BUILD_TIMEOUT_MS)

    afterAll(async () => {
      const ofProject = ['--quiet', '--filter', `label=com.docker.compose.project=${NAME}`]
      for (const [kind, list, remove] of [
        ['container', ['--all'], ['--force', '--volumes']],
        ['volume', [], []],
        ['network', [], []],
      ]) {
        const ids = await docker(kind, 'ls', ...list, ...ofProject)
        if (ids !== '') await docker(kind, 'rm', ...remove, ...ids.split('\n'))
      }
      // The backups belong to the containers' user. An earlier failure leaves no backups, and fewer images.
      await attempt(
        `docker run --rm -v ${root}/${NAME}/backups:/backups ${NAME}:build-2 find /backups -mindepth 1 -delete`,
      )
      await attempt(`docker image rm --no-prune ${NAME}:build-1 ${NAME}:build-2 ${NAME}-app`)
    }, 120_000)

    step('Start the cluster', () =>
      expectVersion(JSON.parse(readFileSync(join(checkout, 'package.json'), 'utf8')).version),
    )

    step('Add your application', expectAppWriting)

    step(
      'Upgrade',
      async () => {
        await expectVersion(JSON.parse(read('package.json')).version)
        await expectAppWriting()
        const unchanged = await attempt(
          "sluice cluster restart --run 'docker compose up -d --wait sluice-{id}' --timeout 2s",
        )
        expect(unchanged).toMatchObject({
          code: 1,
          stdout: '',
          stderr: expect.stringContaining('kept running'),
        })
        await checkConsole()
        await killEachNode()
        await expectAppWriting()
      },
      () => {
        rmSync(checkout)
        symlinkSync(ROOT, checkout)
      },
    )

    step('Add a fourth broker', async () => {
      await until(
        'the fourth broker has replicas',
        WAIT_MS,
        async () => (await json('cluster brokers'))[3].replicas > 0,
      )
      await run(/`(sluice node add .*?)`/.exec(PAGE)[1])
      await expectAppWriting()
    })

    step('Remove it', async () => {
      expect(await json('cluster health')).toMatchObject({
        nodes: [{ nodeId: 1 }, { nodeId: 2 }, { nodeId: 3 }],
      })
      await expectAppWriting()
      expect(appLogs.size, 'the application has run without a break').toBe(1)
    })

    step('Turn on security', async () => {
      await expectAppWriting()
      expect((await attempt('SLUICE_COMMAND_CONFIG= sluice topic list')).stderr).toContain('TLS')
    })

    step('Turn on backups', expectAppWriting)

    step('Restore', async () => {
      await expectAppWriting()
      await until('every order has three replicas in sync', WAIT_MS, async () =>
        (await json('topic describe orders')).every(({ isrIds }) => isrIds.length === 3),
      )
      await run('docker compose stop app')
      await Promise.all([...appLogs.values()].map((log) => log.exited))
      const stored = await run("sluice consume orders --format '%k\\n'")
      expect(stored.split('\n').sort()).toEqual(acknowledged().sort())
      expect(sections).toEqual([])
    })
  },
)
