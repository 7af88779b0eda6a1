<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent><groupId>sluice</groupId><artifactId>sluice-platform</artifactId><version>${revision}</version><relativePath>pom.xml</relativePath></parent>
  <artifactId>sluice-kafka-linux-arm64</artifactId>
  <name>sluice-kafka-linux-arm64</name>
  <properties><sluice.os>linux</sluice.os><sluice.arch>arm64</sluice.arch></properties>
</project>
