/** The upgrades from the releases before the last. That from the last is in `connectors.test.ts`, which has the servers running. */
import { afterAll, beforeAll, it } from 'vitest'
import { releasesSince, SECOND_RELEASE } from '../../support/releases.ts'
import { startMysql, startPostgres, startS3, startSearch } from './servers.ts'
import { runUpgrade } from './upgrade.ts'

// The S3 sink gets its keys from its config, and must never look for an instance's.
process.env.AWS_EC2_METADATA_DISABLED = 'true'

const STARTERS = { mysql: startMysql, postgres: startPostgres, search: startSearch, s3: startS3 }
const servers = {}

beforeAll(async () => {
  const starts = Object.entries(STARTERS).map(async ([name, start]) => {
    servers[name] = await start()
  })
  await Promise.allSettled(starts)
  await Promise.all(starts)
}, 240_000)

afterAll(() => Promise.all(Object.values(servers).map((server) => server.close())))

it.each(releasesSince(SECOND_RELEASE))(
  'continues the connectors and the mirror of %s without loss or repetition',
  (commit) => runUpgrade(servers, commit),
  240_000,
)
