/** Detects a Docker engine and builds the image under test. */

import { resolve } from 'node:path'
import { hasPrerequisite } from '../../support/prerequisites.ts'
import { docker } from './docker-cli.ts'

// The tests remove their own containers, and the reaper's image would need a registry.
process.env.TESTCONTAINERS_RYUK_DISABLED = 'true'

/** `@testcontainers/kafka` reads the tag as a Confluent version, and uses KRaft from 8.0.0 on. */
export const IMAGE = 'sluice-under-test:8.0.0'
export const BUILD_TIMEOUT_MS = 480_000

export const hasDocker: boolean = hasPrerequisite(
  'a Docker engine',
  await docker('info').then(
    () => true,
    () => false,
  ),
)

export async function buildImage(): Promise<void> {
  await docker('build', '--quiet', '--tag', IMAGE, resolve(import.meta.dirname, '../../..'))
}
