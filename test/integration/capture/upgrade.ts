/** An earlier release starts the captures, and this checkout continues them. */
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { buildRelease, releasesSince, THIRD_RELEASE } from '../../support/releases.ts'
import { testDirectory } from '../../support/test-directory.ts'
import { startStage } from './stage.ts'

export function upgradeCases(): void {
  const releases = releasesSince(THIRD_RELEASE)
  it.each(releases)(
    'continues the captures of %s with the same keys, and without a snapshot or a warning',
    async (release) => {
      const directory = testDirectory()
      // The seed names the databases, and an even one turns on exactly-once delivery.
      const seed = 2 * releases.indexOf(release)
      const { stage, each } = await startStage(seed, join(buildRelease(release, directory), 'bin/sluice.js'))
      const countReads = async (capture) =>
        (await capture.records('t1')).filter(({ value }) => JSON.parse(value)?.payload.op === 'r').length
      const reads = await each(countReads)
      await each((capture) => capture.write('t1'))
      await stage.killWorker()
      await each((capture) => capture.write('t1'))
      await stage.startWorker()

      await each(async (capture) => {
        await capture.catchUp()
        expect([await capture.status(), await capture.differences(), await capture.verify()]).toEqual([
          '',
          [],
          [],
        ])
        const keys = (await capture.records('t1')).map(({ key }) => String(key).replace(/\d+}}$/, ''))
        expect(new Set(keys).size).toBe(1)
      })
      expect(await each(countReads)).toEqual(reads)
    },
    300_000,
  )
}
