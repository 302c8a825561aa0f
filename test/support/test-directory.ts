/** Temporary directories that Vitest removes. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { onTestFinished } from 'vitest'

/** Lasts until the current test ends. Pass `afterAll` for a directory that the tests of a file share. */
export function testDirectory(onEnd: (remove: () => void) => void = onTestFinished): string {
  const path = mkdtempSync(join(tmpdir(), 'sluice-test-'))
  onEnd(() => rmSync(path, { recursive: true, force: true }))
  return path
}
