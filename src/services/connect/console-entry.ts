/** What the console uses of Connect. It imports no other file of this module. */
export { defineConfig, key } from '../../common/config/keys.ts'
export { HIDDEN, Secrets, STILL_HIDDEN, scrub } from './config/secrets.ts'
export { listedTopics, type TopicFilter, topicFilterOf } from './config/topic-use.ts'
export { parseExactJson, printExactJson } from './converters/exact-json.ts'
export type { ReportedFigures } from './storage/status-state.ts'
