/** Writes the declarations of the package's exports to dist/types. */
import { resolve } from 'node:path'
import { writeDeclarations } from './declarations.js'

writeDeclarations(resolve(import.meta.dirname, '../dist/types'), [
  'client/index',
  'services/connect/api/index',
  'kafkajs/index',
  'serde/index',
  'streams/index',
  'embedded/testing',
])
