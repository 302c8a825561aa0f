/** One file, so that the slow servers start once. */

import { afterAll, beforeAll, describe, it } from 'vitest'
import { Authority } from '../../cluster/support/certificates.ts'
import { LAST_RELEASE } from '../../support/releases.ts'
import { postgresCaptureCases } from './cdc-postgres.ts'
import { changedTopicCases } from './changed-topics.ts'
import { changeEventCases } from './jdbc-changes.ts'
import { jdbcCases } from './jdbc-suite.ts'
import { mysqlCases, postgresCases, tableCases } from './jdbc-tables.ts'
import { valueCases } from './jdbc-values.ts'
import { runPipeline } from './pipeline.ts'
import { s3KillCases } from './s3-kills.ts'
import { s3Cases } from './s3-suite.ts'
import { searchLimitCases } from './search-limits.ts'
import { searchCases } from './search-suite.ts'
import { startMariadb, startMysql, startPostgres, startS3, startSearch } from './servers.ts'
import { runUpgrade } from './upgrade.ts'

// The S3 sink gets its keys from its config, and must never look for an instance's.
process.env.AWS_EC2_METADATA_DISABLED = 'true'

const authorities = { right: new Authority(), wrong: new Authority() }
const { certificate: cert, key } = authorities.right.issue('database', 'IP:127.0.0.1')
const STARTERS = {
  mysql: startMysql,
  mariadb: startMariadb,
  postgres: startPostgres,
  search: startSearch,
  s3: () => startS3(),
}
const servers = {}

/** Starts those that are not yet running, so that `-t` starts only what it selects. */
function needs(...names: string[]): void {
  beforeAll(async () => {
    const starts = names
      .filter((name) => !servers[name])
      .map(async (name) => {
        servers[name] = await STARTERS[name]({ cert, key })
      })
    await Promise.allSettled(starts)
    await Promise.all(starts)
  }, 240_000)
}

afterAll(async () => {
  await Promise.all(Object.values(servers).map((server) => server.close()))
  for (const authority of Object.values(authorities)) authority.remove()
})

describe.each([
  ['MySQL', 'mysql'],
  ['MariaDB', 'mariadb'],
])('JDBC on %s', (_, name) => {
  needs(name)
  jdbcCases(() => servers[name], {
    datetime: 'DATETIME',
    instant: 'TIMESTAMP',
    serial: 'BIGINT AUTO_INCREMENT',
    tls: {
      off: 'useSSL=false&allowPublicKeyRetrieval=true',
      cipherQuery: "SHOW STATUS LIKE 'Ssl_version'",
      trust: (authority) => `trustCertificateKeyStoreUrl=file:${authorities[authority].certificate}`,
    },
  })
  valueCases(() => servers[name], 'mysql')
  tableCases(() => servers[name])
  changeEventCases(() => servers[name], 'mysql')
  mysqlCases(() => servers[name], authorities.right.certificate)
})

describe('JDBC on PostgreSQL', () => {
  needs('postgres')
  jdbcCases(() => servers.postgres, {
    datetime: 'TIMESTAMP',
    instant: 'TIMESTAMPTZ',
    serial: 'BIGSERIAL',
    tls: {
      off: 'sslmode=disable',
      cipherQuery: 'SELECT version FROM pg_stat_ssl WHERE pid = pg_backend_pid()',
      trust: (name) => `sslrootcert=${authorities[name].certificate}`,
    },
  })
  valueCases(() => servers.postgres, 'postgresql')
  tableCases(() => servers.postgres)
  changeEventCases(() => servers.postgres, 'postgresql')
  postgresCases(() => servers.postgres)
})

describe('change data capture from PostgreSQL', () => {
  needs('postgres')
  postgresCaptureCases(() => servers.postgres)
})

describe('the Elasticsearch sink', () => {
  // SeaweedFS needs 15 s before it takes objects. They pass during these cases.
  needs('search', 's3')
  searchCases(() => servers.search)
  searchLimitCases(() => servers.search)
})

describe('the S3 sink', () => {
  needs('s3')
  s3Cases(() => servers.s3)
  s3KillCases(() => servers.s3)
})

describe('changed topics', () => {
  needs('search', 's3')
  changedTopicCases(servers)
})

describe('an upgrade', () => {
  needs('mysql', 'postgres', 'search', 's3')
  it(
    `continues the connectors and the mirror of ${LAST_RELEASE} without loss or repetition`,
    () => runUpgrade(servers, LAST_RELEASE),
    240_000,
  )
})

describe('the pipeline', () => {
  needs('mysql', 'postgres', 'search')
  it(
    'copies MySQL to OpenSearch and PostgreSQL exactly while processes are killed',
    () => runPipeline(servers, 20_000),
    300_000,
  )
})
