/** The upgrades from the releases before the last. That from the last is in `seeds.test.ts`, which has the servers running. */
import { upgradeCases } from './upgrade.ts'

upgradeCases()
