/** Lets the installed Compose check every file that Sluice ships or generates. It starts nothing. */
import { cpSync } from 'node:fs'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { ROOT } from '../../docs/pages.ts'
import { execute, tryExecute } from '../../support/processes.ts'
import { sluiceCommand } from '../../support/sluice.ts'
import { testDirectory } from '../../support/test-directory.ts'
import { hasDocker } from './docker-engine.ts'

describe.skipIf(!hasDocker)('the Compose files', () => {
  const root = testDirectory(afterAll)

  beforeAll(async () => {
    for (const words of ['security init --compose', 'init shop --compose'])
      await execute(sluiceCommand(words), { cwd: root })
    cpSync(`${ROOT}/docker-compose.yml`, `${root}/docker-compose.yml`)
    cpSync(`${ROOT}/deploy/compose`, root, { recursive: true })
  })

  it.each([
    'docker-compose.yml',
    'docker-compose.yml:image.yml:app.yml:fourth-broker.yml',
    'sluice-security/docker-compose.yml',
    'app.yml:secure.yml:backup.yml',
    'shop/docker-compose.yml:docker-compose.override.yml',
  ])('%s is valid, and builds each image only once', async (files) => {
    const env = {
      ...process.env,
      COMPOSE_FILE: files,
      COMPOSE_PROFILES: 'platform,demo,apply',
      SLUICE_IMAGE: 'sluice:1',
    }
    const { code, stdout, stderr } = await tryExecute(['docker', 'compose', 'config', '--format', 'json'], {
      cwd: root,
      env,
    })
    expect({ code, stderr }).toEqual({ code: 0, stderr: '' })
    const built = Object.entries(JSON.parse(stdout).services).flatMap(([name, { build, image = name }]) =>
      build ? [image] : [],
    )
    expect(built).toEqual([...new Set(built)])
  })
})
