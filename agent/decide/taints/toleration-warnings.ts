import type { Pod, Toleration } from '#agent/model/pod.ts';
import { podWarning, type Warning } from '#cgroup/warning.ts';
import { labelValueProblem, qualifiedNameProblem, TAINT_EFFECTS } from '#config/taints/taint.ts';
import { podName } from '../pods/pod.ts';
import { strictInteger, TOLERATION_OPERATORS } from './tolerations.ts';

/**
 * Warns of invalid tolerations and of those that need an alpha gate: at most once each, in order. The API rejects the
 * invalid ones, but a file may never have passed through it.
 */
export function tolerationWarnings(pod: Pod): readonly Warning[] {
  return pod.tolerations.flatMap((toleration) => {
    const found = tolerationProblem(toleration);
    if (found === undefined) return [];
    const [code, problem] = found;
    return [
      podWarning(
        code,
        podName(pod),
        `pod ${podName(pod)}: its toleration of ${shown(toleration)} ${problem}`,
      ),
    ];
  });
}

/** The warning code that the manifest check gives to an invalid toleration. */
export const INVALID_TOLERATION = 'manifest-invalid-toleration';

/** Replaces the manifest check's warnings about tolerations with `tolerationWarnings`, which also state the consequence. */
export function withTolerationWarnings(
  warnings: readonly Warning[],
  pods: readonly Pod[],
): readonly Warning[] {
  return [...warnings.filter(({ code }) => code !== INVALID_TOLERATION), ...pods.flatMap(tolerationWarnings)];
}

/** A stable code, and the end of a sentence that begins with the toleration. */
type TolerationProblem = readonly [code: string, problem: string];

function tolerationProblem(toleration: Toleration): TolerationProblem | undefined {
  return (
    unknownWord(toleration) ??
    misplacedSeconds(toleration) ??
    misplacedValue(toleration) ??
    malformedKey(toleration) ??
    malformedValue(toleration) ??
    alphaOperator(toleration)
  );
}

function unknownWord({ operator, effect }: Toleration): TolerationProblem | undefined {
  if (!TOLERATION_OPERATORS.includes(operator)) {
    return [
      'unknown-toleration-operator',
      `has the operator ${JSON.stringify(operator)}, which matches nothing; there are Exists, Equal, Gt and Lt`,
    ];
  }
  return effect === '' || TAINT_EFFECTS.includes(effect)
    ? undefined
    : [
        'unknown-toleration-effect',
        `has the effect ${JSON.stringify(effect)}, which no taint has, so it matches nothing; there are ${TAINT_EFFECTS.join(', ')}`,
      ];
}

function misplacedSeconds({ effect, tolerationSeconds }: Toleration): TolerationProblem | undefined {
  if (tolerationSeconds === undefined || effect === 'NoExecute') return undefined;
  return effect === ''
    ? [
        'toleration-seconds-without-effect',
        'has tolerationSeconds and no effect, which the API refuses; it is treated as matching every effect, and the seconds count for NoExecute: write that effect',
      ]
    : [
        'toleration-seconds-ignored',
        `has tolerationSeconds with the effect ${effect}, which the API refuses, so it matches nothing; seconds require NoExecute`,
      ];
}

function misplacedValue({ key, operator, value }: Toleration): TolerationProblem | undefined {
  if (operator === 'Exists') {
    return value === ''
      ? undefined
      : [
          'toleration-value-ignored',
          `has the operator Exists and the value ${JSON.stringify(value)}, which the API refuses; the value is ignored: remove it, or write Equal`,
        ];
  }
  return key === ''
    ? [
        'toleration-without-key',
        'has no key and another operator than Exists, which the API refuses; it is treated as matching every key: write Exists or a key',
      ]
    : undefined;
}

function malformedKey({ key }: Toleration): TolerationProblem | undefined {
  const problem = key === '' ? undefined : qualifiedNameProblem(key);
  return problem === undefined
    ? undefined
    : ['invalid-toleration-key', `has a key that the API refuses: ${problem}`];
}

function malformedValue({ operator, value }: Toleration): TolerationProblem | undefined {
  const problem = operator === 'Gt' || operator === 'Lt' ? integerProblem(value) : labelValueProblem(value);
  return problem === undefined
    ? undefined
    : [
        'invalid-toleration-value',
        `has the value ${JSON.stringify(value)}, which the API refuses: ${problem}`,
      ];
}

function integerProblem(value: string): string | undefined {
  return strictInteger(value) === undefined
    ? 'Gt and Lt compare with a 64-bit integer without a plus sign or leading zeros'
    : undefined;
}

function alphaOperator({ operator }: Toleration): TolerationProblem | undefined {
  return operator === 'Gt' || operator === 'Lt'
    ? [
        'alpha-toleration-operator',
        `has the operator ${operator}, which needs the alpha gate TaintTolerationComparisonOperators; it is taken as if that were on`,
      ]
    : undefined;
}

function shown({ key }: Toleration): string {
  return key === '' ? 'every key' : key;
}
