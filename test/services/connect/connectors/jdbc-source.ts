/** Starts a JDBC source on a database in memory. */
import { testSource } from '../../../../src/services/connect/api/index.ts'
import { jdbcSource } from '../../../../src/services/connect/connectors/jdbc/source/connector.ts'
import { LOGIN } from './fake-postgres.ts'

export async function start(database, configs, { connector = jdbcSource, ...options } = {}) {
  const { clock, log } = database
  const source = await testSource(
    connector,
    { ...LOGIN, 'batch.max.rows': '2', 'poll.interval.ms': '1000', ...configs },
    { clock, log, ...options },
  )
  const records = () => clock.run(source.poll())
  const poll = async () => (await records()).map(({ value }) => Number(value.id))
  /** The ids of each poll. */
  const polls = async (count) => (count === 0 ? [] : [await poll(), ...(await polls(count - 1))])
  return { ...source, records, poll, polls }
}
