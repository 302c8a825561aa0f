/** Checks a config against the server. An expression that selects no table is a warning, because one may still be to come. */

import type { ConfigProblems, ValidationContext } from '../../../api/index.ts'
import { Filters, missingTablesProblem } from '../common/filters.ts'
import { findUnmatchedEntries, hasColumnList, missingGrantOf, unloggedChangesOf } from './audit/omissions.ts'
import { Surveyor } from './audit/survey.ts'
import { listTables } from './catalog.ts'
import type { MysqlConfig } from './config.ts'
import { findProblems } from './requirements.ts'
import type { Server } from './server.ts'

export async function validateOn(
  server: Server,
  config: MysqlConfig,
  context: ValidationContext,
): Promise<ConfigProblems> {
  const { properties } = context
  const filters = new Filters(properties, 'database')
  const problems = await findProblems(server, config, filters)
  if (problems.message) return { 'database.hostname': problems.message }

  const ids = (await listTables(server)).filter((id) => filters.hasTable(id))
  const { tables } = await new Surveyor(server).survey(ids)
  const unreadable = tables.filter(
    ({ access }) => access === 'none' || (access === 'some' && !hasColumnList(properties)),
  )
  const omissions = [
    ...(await findUnmatchedEntries(server, properties, ids)),
    ...unreadable.map(missingGrantOf),
    ...tables.flatMap(unloggedChangesOf),
  ]
  for (const { key, message } of omissions) context.warn(key, message)
  return { 'table.include.list': missingTablesProblem(properties, ids, 'DATABASE.TABLE') }
}
