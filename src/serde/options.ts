/** Reports invalid options of the serializers and the registry client as a TypeError. */
import { type CheckOptions, optionChecker } from '../common/options.ts'

export const checkOptions: CheckOptions = optionChecker((message) => new TypeError(message))
