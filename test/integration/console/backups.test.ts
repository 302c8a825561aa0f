/** The Backups page in a browser, on a node that writes to a directory or a bucket. */

import { mkdirSync, writeFileSync } from 'node:fs'
import { expect, it, onTestFinished } from 'vitest'
import { freePort } from '../../cluster/support/free-port.ts'
import { spawnService } from '../../services/support.ts'
import { execute } from '../../support/processes.ts'
import { PROGRAM, setFlags, spawnSluice } from '../../support/sluice.ts'
import { testDirectory } from '../../support/test-directory.ts'
import { PASSWORD, startS3 } from '../connectors/servers.ts'
import { launchBrowser, Visit } from './browser.ts'

it('shows commands that restore a point', { timeout: 120_000 }, async () => {
  const root = testDirectory()
  const bootstrap = `127.0.0.1:${await freePort()}`
  const shell = (line: string) =>
    execute(['sh', '-ec', `sluice() { '${process.execPath}' '${PROGRAM}' "$@"; }\n${line}`], {
      cwd: root,
      env: { SLUICE_BOOTSTRAP: bootstrap },
    })
  mkdirSync(`${root}/our backups`)
  writeFileSync(`${root}/backup.key`, Buffer.alloc(32, 1).toString('base64'))
  const configs = {
    'object.store.url': `file://${root}/our backups`,
    'backup.enable': 'true',
    'backup.key.file': `${root}/backup.key`,
  }
  const node = spawnSluice([
    'start',
    '--listen',
    bootstrap,
    '--data-dir',
    `${root}/data`,
    ...setFlags(configs),
  ])
  onTestFinished(() => node.kill('SIGKILL'))
  await node.line(/^listening on/)
  const { id } = JSON.parse(await shell('echo one | sluice produce orders; sluice backup create --json'))

  await using service = await spawnService('console', [bootstrap])
  await using browser = await launchBrowser()
  const visit = await Visit.open(browser, service.url)
  await visit.goTo('/backups')
  await visit.click(`How to restore ${id}`)
  await visit.see('One lost disk needs no restore')
  const [topic, cluster] = await visit.dialog.locator('pre').allInnerTexts()
  expect(await visit.violations()).toEqual([])

  await shell(topic.replace('TOPIC', 'orders').replace('NEW-NAME', 'copy'))
  expect(await shell('sluice consume copy')).toBe('one\n')
  expect(await shell(cluster.replace('DIR', 'spare'))).toContain(`Point ${id}`)
})

it('creates a point in a bucket, and says when the bucket is gone', { timeout: 240_000 }, async () => {
  const s3 = await startS3()
  onTestFinished(() => s3.close())
  const bootstrap = `127.0.0.1:${await freePort()}`
  const configs = {
    'object.store.url': 's3://lake/console',
    'object.store.endpoint': s3.url,
    'object.store.access.key.id': 'test',
    'object.store.secret.access.key': PASSWORD,
    'backup.enable': 'true',
    'backup.unencrypted.enable': 'true',
  }
  const node = spawnSluice([
    'start',
    '--listen',
    bootstrap,
    '--data-dir',
    testDirectory(),
    ...setFlags(configs),
  ])
  onTestFinished(() => node.kill('SIGKILL'))
  await node.line(/^listening on/)

  await using service = await spawnService('console', [bootstrap])
  await using browser = await launchBrowser()
  const visit = await Visit.open(browser, service.url)
  await visit.goTo('/backups')
  await visit.click('Create point')
  await visit.submit('Create', /^Created/)
  await visit.rows('Restore points').first().waitFor()
  expect(await s3.list('console/')).not.toEqual([])
  expect(await visit.page.content()).not.toContain(PASSWORD)

  await s3.close()
  await visit.goTo('/backups')
  await visit.see('Age of the newest point')
  await visit.see('This could not be loaded')
})
