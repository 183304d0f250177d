#!/bin/sh
: > /acknowledged
