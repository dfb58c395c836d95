/** The health check of images before 0.14. Tools that copy a container's settings to its replacement still call it. */
import { spawnSync } from 'node:child_process';

process.exitCode = spawnSync('s3d-healthcheck', { stdio: 'inherit' }).status ?? 1;
