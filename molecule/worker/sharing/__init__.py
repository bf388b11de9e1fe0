"""Run the requests of several callers together, and give each its own outcome.

A process qualifies if it only transforms, routes and responds, and either reads tables with
parameters, or makes one SQL write by key before it responds. A loop, a variable, an `on_error`,
`$execution.id`, an HTTP call or Oracle rules it out. So does a request over 15 KB, or a listener's
`timeout` of two seconds or less.
"""
