/** Downloads Java libraries with Maven. */
import { existsSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { executeSync } from '../../support/processes.ts'

const POM = join(import.meta.dirname, 'java/pom.xml')

function download(directory: string, ...args: string[]): void {
  executeSync(['mvn', '-q', '-B', ...args, `-DoutputDirectory=${directory}`], { cwd: tmpdir() })
}

/** Downloads the libraries of a profile in pom.xml on first use, and returns their class path. */
export function fetchProfile(profile: string, directory: string, ...flags: string[]): string {
  const marker = join(directory, 'complete')
  if (!existsSync(marker)) {
    download(directory, '-f', POM, '-P', profile, 'dependency:copy-dependencies', ...flags)
    writeFileSync(marker, '')
  }
  return join(directory, '*')
}

export function fetchArtifact(artifact: string, directory: string): void {
  download(directory, 'dependency:copy', `-Dartifact=${artifact}`)
}
