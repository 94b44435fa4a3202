import { type ConfigProblem, problemIf } from '#config/diagnostic.ts';
import { asString, type PlainRecord } from '#config/text/plain-value.ts';
import { durationMsAt, listAt, numberAt, textAt } from '../values.ts';
import { choiceProblems } from './rule.ts';

const CHOICES = {
  'authorization.mode': ['Webhook', 'AlwaysAllow'],
  'logging.format': ['text', 'json'],
  tlsMinVersion: ['VersionTLS10', 'VersionTLS11', 'VersionTLS12', 'VersionTLS13'],
};

/** The suites of Go's crypto/tls, including the insecure ones, and Kubernetes' short names for ChaCha20. */
const CIPHER_SUITES: readonly RegExp[] = [
  /^TLS_(?:AES_128_GCM_SHA256|AES_256_GCM_SHA384|CHACHA20_POLY1305_SHA256)$/,
  /^TLS_(?:RSA|ECDHE_RSA|ECDHE_ECDSA)_WITH_(?:RC4_128_SHA|AES_128_(?:CBC_SHA|CBC_SHA256|GCM_SHA256)|AES_256_(?:CBC_SHA|GCM_SHA384))$/,
  /^TLS_(?:RSA|ECDHE_RSA)_WITH_3DES_EDE_CBC_SHA$/,
  /^TLS_ECDHE_(?:RSA|ECDSA)_WITH_CHACHA20_POLY1305(?:_SHA256)?$/,
];
/** The IANA numbers of the groups in Go's crypto/tls: P-256, P-384, P-521, X25519 and the ML-KEM hybrids. */
const CURVES: readonly unknown[] = [23, 24, 25, 29, 4587, 4588, 4589];
/** New in Go 1.27, with which 1.38 is built. */
const ML_KEM_1024 = 514;
const KEY_ALGORITHMS = [
  'ECDSA-P256',
  'ECDSA-P384',
  'RSA-2048',
  'RSA-3072',
  'RSA-4096',
  'ML-DSA-44',
  'ML-DSA-65',
  'ML-DSA-87',
];
const MAX_VERBOSITY = 2 ** 31 - 1;

/** The rules for the kubelet process itself: its server, logging, tracing and metrics. */
export function serverProblems(configuration: PlainRecord, minor: number): readonly ConfigProblem[] {
  const previous = `1.${minor - 1}`;
  return [
    ...choiceProblems(configuration, CHOICES),
    ...problemIf(configuration['runOnce'] === true, 'runOnce', 'is no longer supported; remove it'),
    ...problemIf(
      (durationMsAt(configuration, 'syncFrequency') ?? 0) < 0,
      'syncFrequency',
      'must not be negative; write a period such as 1m',
    ),
    ...problemIf(
      (numberAt(configuration, 'nodeStatusMaxImages') ?? 0) < -1,
      'nodeStatusMaxImages',
      'is out of range; use a number of 0 or more, or -1 for all images',
    ),
    ...problemIf(
      configuration['enableSystemLogQuery'] === true && configuration['enableSystemLogHandler'] === false,
      'enableSystemLogQuery',
      'needs enableSystemLogHandler; set that to true',
    ),
    ...problemIf(
      !['', previous].includes(textAt(configuration, 'showHiddenMetricsForVersion')),
      'showHiddenMetricsForVersion',
      `must be the release before the kubelet's; write "${previous}" or remove it`,
    ),
    ...tlsProblems(configuration, minor),
    ...keyAlgorithmProblems(configuration),
    ...loggingProblems(configuration),
    ...tracingProblems(configuration),
  ];
}

function tlsProblems(configuration: PlainRecord, minor: number): readonly ConfigProblem[] {
  const curves = minor < 38 ? CURVES : [...CURVES, ML_KEM_1024];
  return [
    ...listAt(configuration, 'tlsCipherSuites').flatMap((name, index) =>
      problemIf(
        !CIPHER_SUITES.some((suites) => suites.test(asString(name) ?? '')),
        ['tlsCipherSuites', index],
        'is not a supported cipher suite; write its IANA name, such as TLS_AES_128_GCM_SHA256',
      ),
    ),
    ...listAt(configuration, 'tlsCurvePreferences').flatMap((curve, index, all) =>
      problemIf(
        !curves.includes(curve) || all.indexOf(curve) < index,
        ['tlsCurvePreferences', index],
        `is unknown or repeated; list each of ${curves.join(', ')} at most once`,
      ),
    ),
  ];
}

function keyAlgorithmProblems(configuration: PlainRecord): readonly ConfigProblem[] {
  const serving = textAt(configuration, 'serverCertificateKeyAlgorithm');
  return [
    ...['clientCertificateKeyAlgorithm', 'serverCertificateKeyAlgorithm'].flatMap((field) => [
      ...choiceProblems(configuration, { [field]: KEY_ALGORITHMS }),
      // These fields are pointers, so the empty string does not get the default.
      ...problemIf(configuration[field] === '', field, 'must not be empty; remove it'),
    ]),
    ...problemIf(
      serving.startsWith('ML-DSA-') && configuration['tlsMinVersion'] !== 'VersionTLS13',
      'serverCertificateKeyAlgorithm',
      `${serving} needs tlsMinVersion: VersionTLS13; set that or choose another algorithm`,
      ['tlsMinVersion'],
    ),
  ];
}

function loggingProblems(configuration: PlainRecord): readonly ConfigProblem[] {
  const modules = listAt(configuration, 'logging.vmodule');
  const flush =
    durationMsAt(configuration, 'logging.flushFrequency') ??
    numberAt(configuration, 'logging.flushFrequency') ??
    0;
  const tooVerbose = `is out of range; use a number from 0 to ${MAX_VERBOSITY}`;
  return [
    // Releases before 1.35 do not validate it, but crash on it.
    ...problemIf(flush < 0, 'logging.flushFrequency', 'must not be negative; write a period such as 5s'),
    ...problemIf(
      (numberAt(configuration, 'logging.verbosity') ?? 0) > MAX_VERBOSITY,
      'logging.verbosity',
      tooVerbose,
    ),
    ...problemIf(
      modules.length > 0 && textAt(configuration, 'logging.format') === 'json',
      'logging.vmodule',
      'works only with the text format; remove it or write format: text',
    ),
    ...modules.flatMap((module, index) => [
      ...problemIf(
        !/^[^=,]+$/.test(textAt(module, 'filePattern')),
        ['logging', 'vmodule', index, 'filePattern'],
        'must not be empty or contain = or a comma; write one pattern per entry',
      ),
      ...problemIf(
        (numberAt(module, 'verbosity') ?? 0) > MAX_VERBOSITY,
        ['logging', 'vmodule', index, 'verbosity'],
        tooVerbose,
      ),
    ]),
  ];
}

/** A gRPC target: one of three schemes, a host with an optional numeric port, and an optional path. */
const GRPC_TARGET =
  /^(?:dns|unix|unix-abstract):\/\/(?:[^/@\s]*@)?(?:\[[^\]]*\]|[^\s/:[]*)(?::[0-9]*)?(?:[/?#].*)?$/i;

function tracingProblems(configuration: PlainRecord): readonly ConfigProblem[] {
  const rate = numberAt(configuration, 'tracing.samplingRatePerMillion') ?? 0;
  const endpoint = textAt(configuration, 'tracing.endpoint');
  return [
    ...problemIf(
      rate < 0 || rate > 1_000_000,
      'tracing.samplingRatePerMillion',
      `${rate} is out of range; use a number from 0 to 1000000`,
    ),
    ...problemIf(
      !GRPC_TARGET.test(endpoint.includes('//') ? endpoint : `dns://${endpoint}`),
      'tracing.endpoint',
      'is not a gRPC target; write HOST:PORT, or a dns, unix or unix-abstract URL',
    ),
  ];
}
