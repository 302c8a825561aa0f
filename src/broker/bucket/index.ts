/** What a broker with an object store loads. */
export { Backups } from '../backup/backups.ts'
export { StartupSurvey } from '../tiering/startup-survey.ts'
export { Tiering } from '../tiering/tiering.ts'
export { BucketAdmin } from './bucket-admin.ts'
export { Verifier } from './verifier.ts'
